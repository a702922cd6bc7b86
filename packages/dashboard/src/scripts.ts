// Turns the page's sources into the modules that a browser loads. The build does that once, and a server that runs from
// the sources does it for each request.
import { readFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const PAGE = fileURLToPath(new URL('./browser', import.meta.url))
const IS_BUILT = basename(dirname(PAGE)) !== 'src'

/** Reads a module of the page by the name under which it is served, such as `base/dom.js`. */
export async function readScript(name: string): Promise<Uint8Array> {
  const file = join(PAGE, IS_BUILT ? name : name.replace(/js$/, 'ts'))
  const bytes = await readFile(file)
  if (IS_BUILT) return bytes
  const { transform } = await import('esbuild')
  const { code } = await transform(bytes, { loader: 'ts', target: 'es2025' })
  return Buffer.from(code.replace(/( from "\.[^"]+)\.ts"/g, '$1.js"') || 'export {}\n')
}
