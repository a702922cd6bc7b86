// The files of `dist`, the content of the package `coppice`:
//
//   entries/NAME.*    the entry point `coppice/NAME`
//   chunks/           the code that entry points share
//   browser/          the same for browsers
//   types/            the declarations behind the entry points
//   packages/NAME/    the files that a workspace finds by their paths: the command, other programs, the AWS SDK
//                     and the dashboard
import { join, relative } from 'node:path'
import { Declarations } from '../api/declarations.mjs'
import { bundleAwsSdk } from './bundle-aws.mjs'
import { bundleForBrowsers } from './bundle-browser.mjs'
import { bundleCommand, bundleMachinePrograms } from './bundle-command.mjs'
import { bundleEntries } from './bundle-entries.mjs'
import { bundleX509 } from './bundle-x509.mjs'
import { placeOf } from './bundler.mjs'
import { entryPoints, ownModules } from './entries.mjs'
import { DIST, filesIn, read, root } from './files.mjs'
import { typeFiles, withAdapterTypes } from './types.mjs'

/** Returns the content of each file by its path. The workspaces must be compiled. */
export async function packageContents() {
  const modules = withAdapterTypes(ownModules())
  const declarations = new Declarations((specifier) => modules.get(specifier)?.types)
  const entries = entryPoints().map((entry) => {
    const { types } = modules.get(entry.name)
    const { values, types: typeNames } = declarations.publicExportsOf(types)
    return { ...entry, types, values, typeNames }
  })
  const command = entries.find(({ name }) => name === '@coppice/cli')
  const bundles = await Promise.all([
    bundleEntries(entries.filter((entry) => entry !== command)),
    bundleForBrowsers(
      entries.filter(({ browserFile }) => browserFile !== undefined),
      declarations,
    ),
    bundleCommand(command, modules, declarations),
    bundleMachinePrograms(),
    bundleAwsSdk(),
    bundleX509(),
  ])
  return new Map(
    [...bundles, typeFiles(entries, modules, declarations), dashboardFiles()].flatMap((files) => [...files]),
  )
}

/** The files that a server sends to the browser. */
function dashboardFiles() {
  const dir = join(root, 'packages', 'dashboard')
  const sources = filesIn(join(dir, 'src', 'browser')).filter((file) => /(?<!\.d)\.ts$/.test(file))
  const paths = [
    ...sources.map((file) => relative(DIST, placeOf(file))),
    ...filesIn(join(dir, 'static')).map((file) => relative(root, file)),
  ]
  return new Map(paths.map((path) => [join(DIST, path), read(join(root, path))]))
}
