// Reads the dashboard's files for the server that serves them.
import { readFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { dirname, extname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { readScript } from './scripts.ts'

const STATIC = fileURLToPath(new URL('../static', import.meta.url))
const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.svg': 'image/svg+xml',
}
/** A name has at most one folder. It has no dot before its extension, so it cannot leave the dashboard's files. */
const NAME = /^([a-z]{1,64}\/)?[a-z-]{1,64}\.(js|css|svg)$/

/** A file and its media type. */
export interface Asset {
  readonly type: string
  readonly bytes: Uint8Array
}

/** The HTML document, which loads the other files from `page/NAME`. */
export function readStartPage(): Promise<Asset | undefined> {
  return assetOf('index.html', readFile(join(STATIC, 'index.html')))
}

/** Returns a script, style sheet or image, or undefined if the dashboard has none of this name. */
export async function readAsset(name: string): Promise<Asset | undefined> {
  if (!NAME.test(name)) return undefined
  if (!name.startsWith('uplot.'))
    return assetOf(name, name.endsWith('.js') ? readScript(name) : readFile(join(STATIC, name)))
  const dist = dirname(createRequire(import.meta.url).resolve('uplot'))
  return assetOf(name, readFile(join(dist, name === 'uplot.js' ? 'uPlot.esm.js' : 'uPlot.min.css')))
}

async function assetOf(name: string, reading: Promise<Uint8Array>): Promise<Asset | undefined> {
  try {
    return { type: TYPES[extname(name)]!, bytes: await reading }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
}
