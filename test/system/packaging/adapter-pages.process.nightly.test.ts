// Each program of an adapter's page, in a project that has installed what the page says, in the newest versions that npm
// offers today. It must compile, and it runs on the newest Node as an ECMAScript module, as CommonJS and as a bundle of webpack.
import { cpSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { startEmbedded } from '@coppice/embedded'
import { transformSync } from 'esbuild'
import { expect, onTestFinished, test } from 'vitest'
import { adapterDirs } from '../../../scripts/package/entries.mjs'
import { ForeignProject, REPOSITORY } from '../support/foreign-project.ts'
import { adapterPage, examplesOf, relocated, type Example } from '../support/readme.ts'
import { installedFromNpm } from '../support/runtimes.ts'
import { INSTALL_MS, packed, runScript } from '../support/tarball.ts'

const WEBPACK_VERSION = '5.114.6'
const IMPORT = /^import [^']*'([^']+)'\n/gm
/** An application's usual settings. The types of Node come from the repository. */
const TYPE_CHECK = {
  noEmit: true,
  module: 'nodenext',
  target: 'esnext',
  lib: ['esnext'],
  experimentalDecorators: true,
  exactOptionalPropertyTypes: false,
  skipLibCheck: true,
  types: ['node'],
  typeRoots: [join(REPOSITORY, 'node_modules/@types')],
}

/** The page's last install line before a program. Without one, the reader installs the library that the page names, and those that the program imports. */
function installLineOf(page: string, { code }: Example): string {
  const before = page.slice(0, page.indexOf(code))
  const imported = [...code.matchAll(IMPORT)].map(([, path]) => /^(@[^/]+\/)?[^/]+/.exec(path!)![0])
  const [, named] = /^\[Install Coppice\]\S+ and `([^`]+)`/m.exec(page)!
  const libraries = [...new Set([named!, ...imported])].filter(
    (name) => name !== 'coppice' && !name.startsWith('node:'),
  )
  return before.match(/^npm install .*/gm)?.at(-1) ?? `npm install ${libraries.join(' ')}`
}

/** CommonJS has no `await` outside of a function. */
function compiled(code: string, format: 'esm' | 'cjs'): string {
  const source = `${code.match(IMPORT)!.join('')}void (async () => {\n${code.replace(IMPORT, '')}})()`
  const tsconfigRaw = { compilerOptions: { experimentalDecorators: true } }
  return transformSync(source, { loader: 'ts', format, target: 'es2022', tsconfigRaw }).code
}

/** Nest's optional packages are not installed. webpack reports them as errors, and Nest runs without them. */
const bundler = (webpack: string) => `require(${JSON.stringify(webpack)})(
  { entry: './program.mjs', target: 'node', mode: 'production', optimization: { minimize: false, emitOnErrors: true } },
  (error, stats) => {
    if (error) throw error
    const { errors, warnings } = stats.toJson()
    const isOurs = ({ moduleName }) => /coppice|program/.test(moduleName)
    for (const { message } of [...errors, ...warnings].filter(isOurs)) console.error(message)
  },
)`

const programs = adapterDirs().flatMap((dir: string) => {
  const file = adapterPage(dir)
  const page = readFileSync(file, 'utf8')
  return examplesOf(file, basename(dir)).map((example) => ({ ...example, install: installLineOf(page, example) }))
})

test.for(programs)('$where runs after $install', { timeout: INSTALL_MS }, async ({ code, prints, install }) => {
  const [project, elsewhere] = [new ForeignProject(), new ForeignProject()]
  onTestFinished(() => [project, elsewhere].forEach((each) => each.remove()), INSTALL_MS)
  project.write('package.json', '{}')
  const env = { npm_config_prefer_offline: 'false' }
  await runScript(project, `${install} --ignore-scripts '${(await packed()).tarball}'`, env)
  project.write('program.mts', code)
  await project.compile('types.json', TYPE_CHECK, ['program.mts'])
  project.write('bundle.cjs', bundler(join(await installedFromNpm('webpack', WEBPACK_VERSION), 'webpack')))

  for (const form of ['module', 'commonjs', 'webpack']) {
    // The programs expect an empty store.
    await using cluster = await startEmbedded({ listen: true, replicas: 1 })
    const file = form === 'commonjs' ? 'program.cjs' : 'program.mjs'
    const program = await relocated(code, cluster.url.replace('coppice://', '').split(','))
    project.write(file, compiled(program, form === 'commonjs' ? 'cjs' : 'esm'))
    if (form === 'webpack') {
      expect(await project.run(['bundle.cjs'])).toEqual({ code: 0, out: '', err: '' })
      cpSync(join(project.dir, 'dist'), elsewhere.dir, { recursive: true })
    }
    const ran = form === 'webpack' ? elsewhere.run(['main.js']) : project.run([file])
    expect(await ran, form).toEqual({ code: 0, out: prints.map((line) => `${line}\n`).join(''), err: '' })
  }
})
