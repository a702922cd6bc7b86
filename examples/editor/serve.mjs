// Serves a CodeMirror 6 editor that several people type into, with shared cursors. The page connects to the cluster
// itself, and keeps working without it. Outside this repository, first install esbuild, @codemirror/state,
// @codemirror/view and @codemirror/commands.
//
//   npm run build        (only in a clone of this repository, because browsers need the bundle)
//   coppice dev --allow-origin http://127.0.0.1:8080
//   node examples/editor/serve.mjs
//
// Open http://127.0.0.1:8080/?as=ada and http://127.0.0.1:8080/?as=ben. Stop `coppice dev` with Ctrl-C, type in both
// pages, and start it again. Ctrl-Z undoes only what was typed in that page.
import { readFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'

const cluster = `coppice://${process.env.COPPICE_CONFIG ?? '127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103'}`
const bundle = await build({
  entryPoints: [fileURLToPath(new URL('page.js', import.meta.url))],
  bundle: true,
  format: 'esm',
  write: false,
})
const files = new Map([
  ['/', ['text/html', await readFile(new URL('page.html', import.meta.url))]],
  ['/page.js', ['text/javascript', bundle.outputFiles[0].contents]],
  ['/cluster', ['application/json', JSON.stringify({ cluster })]],
])

const server = createServer((request, response) => {
  const file = files.get(request.url.split('?')[0])
  if (file === undefined) response.writeHead(404).end()
  else response.setHeader('content-type', file[0]).end(file[1])
})
server.listen(Number(process.env.PORT ?? 8080), '127.0.0.1', () => {
  console.log(`open http://127.0.0.1:${server.address().port}/?as=ada`)
})
