// Puts the library ws into the runtime's output as one ECMAScript module. As CommonJS it asks for Node's
// modules with `require`, which a program bundled as a module does not have.
import { readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { root } from './setup.mjs'

const require = createRequire(import.meta.url)
const SOURCE = join(root, 'packages', 'runtime', 'src', 'websocket', 'ws.ts')
const OUTPUT = join(root, 'packages', 'runtime', 'dist', 'websocket', 'ws.js')
const REQUIRED = /\b__require\("([^"]+)"\)/g

export function putWsAsModule() {
  // Only here: `npm test` loads this file before anything is installed.
  const { buildSync } = require('esbuild')
  const { outputFiles } = buildSync({
    entryPoints: [SOURCE],
    // Comments in the output name files from here on, wherever the build was started.
    absWorkingDir: root,
    bundle: true,
    format: 'esm',
    platform: 'node',
    target: 'node20',
    // Its optional native helpers would be asked for by `require`, too. Nothing here is masked, and Node
    // itself checks UTF-8.
    define: { 'process.env.WS_NO_BUFFER_UTIL': '"1"', 'process.env.WS_NO_UTF_8_VALIDATE': '"1"' },
    minifySyntax: true,
    write: false,
  })
  const bundled = outputFiles[0].text
  const names = [...new Set([...bundled.matchAll(REQUIRED)].map(([, name]) => name))].sort()
  const imports = names.map((name) => `import ${variable(name)} from 'node:${name}'`)
  const code = bundled.replace(REQUIRED, (_, name) => variable(name))
  const licence = readFileSync(join(root, 'node_modules', 'ws', 'LICENSE'), 'utf8').trim()
  writeFileSync(OUTPUT, `/*! The library ws.\n\n${licence}\n*/\n${imports.join('\n')}\n${code}`)
}

const variable = (name) => `node_${name}`
