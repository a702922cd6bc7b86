// The files of `dist`, the content of the package `coppice`:
//
//   entries/NAME.*    the entry point `coppice/NAME`
//   chunks/           the code that entry points share
//   browser/          the same for browsers
//   types/            the declarations behind the entry points
//   packages/NAME/    the files that a workspace finds by their paths: the command, other programs, the AWS SDK
//                     and the dashboard
import { join, relative } from 'node:path'
import { readScript } from '../../packages/dashboard/src/scripts.ts'
import { Declarations } from '../api/declarations.mjs'
import { bundleAwsSdk } from './bundle-aws.mjs'
import { bundleForBrowsers } from './bundle-browser.mjs'
import { addBundleCheck } from './bundle-check.mjs'
import { bundleCommand, bundleMachinePrograms } from './bundle-command.mjs'
import { bundleEntries } from './bundle-entries.mjs'
import { bundleX509 } from './bundle-x509.mjs'
import { placeOf } from './bundler.mjs'
import { declarationFileOf, declareSources } from './declare.mjs'
import { entryPoints } from './entries.mjs'
import { DIST, filesIn, read, root } from './files.mjs'
import { typeFiles } from './types.mjs'

/** Returns the content of each file by its path. */
export async function packageContents() {
  declareSources()
  const declarations = new Declarations()
  const entries = entryPoints().map((entry) => ({
    ...entry,
    values: declarations.valuesOf(declarationFileOf(entry.list)),
  }))
  const command = entries.find(({ name }) => name === '@coppice/cli')
  const bundles = await Promise.all([
    bundleEntries(entries.filter((entry) => entry !== command)),
    bundleForBrowsers(
      entries.filter(({ browserFile }) => browserFile !== undefined),
      declarations,
    ),
    bundleCommand(command, declarations),
    bundleMachinePrograms(),
    bundleAwsSdk(),
    bundleX509(),
    dashboardFiles(),
  ])
  const files = new Map([...bundles, typeFiles(entries, declarations)].flatMap((each) => [...each]))
  addBundleCheck(files, entries)
  return files
}

/** The files that a server sends to the browser. */
async function dashboardFiles() {
  const dir = join(root, 'packages', 'dashboard')
  const page = join(dir, 'src', 'browser')
  const files = new Map(filesIn(join(dir, 'static')).map((file) => [join(DIST, relative(root, file)), read(file)]))
  for (const source of filesIn(page).filter((file) => /(?<!\.d)\.ts$/.test(file)))
    files.set(placeOf(source), String(await readScript(relative(page, source).replace(/ts$/, 'js'))))
  return files
}
