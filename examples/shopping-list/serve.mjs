// Serves the shopping list as a page. The page connects to the cluster itself, and keeps working without it.
//
//   npm run build        (only in a clone of this repository, because browsers need the bundle)
//   coppice dev --allow-origin http://127.0.0.1:8080
//   node examples/shopping-list/serve.mjs
//
// Open http://127.0.0.1:8080/?as=ada and http://127.0.0.1:8080/?as=ben. Stop `coppice dev` with
// Ctrl-C, edit the list and type into the notes in both pages, and start it again. Then add &version=2
// to one address: that version of the application has one more field, and runs beside the old one.
import { readFile } from 'node:fs/promises'
import { createServer } from 'node:http'

const cluster = `coppice://${process.env.COPPICE_CONFIG ?? '127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103'}`
const here = new URL('./', import.meta.url)
const coppice = new URL('./', import.meta.resolve('coppice/package.json'))

/** Serves only the page and the modules that it imports. */
async function contentOf(path) {
  if (path === '/') return ['text/html', await readFile(new URL('page.html', here))]
  if (path === '/cluster') return ['application/json', JSON.stringify({ cluster })]
  if (path === '/list.js') return ['text/javascript', await readFile(new URL('list.js', here))]
  const [, module] = /^\/coppice\/(dist\/[\w./-]+\.js)$/.exec(path) ?? []
  if (module !== undefined) return ['text/javascript', await readFile(new URL(module, coppice))]
  throw new Error('not here')
}

const server = createServer(async (request, response) => {
  try {
    const [type, content] = await contentOf(new URL(request.url, 'http://page').pathname)
    response.setHeader('content-type', type).end(content)
  } catch {
    response.writeHead(404).end()
  }
})
server.listen(Number(process.env.PORT ?? 8080), '127.0.0.1', () => {
  console.log(`open http://127.0.0.1:${server.address().port}/?as=ada`)
})
