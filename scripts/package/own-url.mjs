// Lets a bundled module keep its original `import.meta.url`, so that it still finds the files beside it.
import { dirname, relative, sep } from 'node:path'

/** Rewrites the code of the module `file` for a bundle that defines `bundleUrl` as the URL of a file in `outdir`. */
export async function withOwnUrl(code, file, outdir) {
  if (!code.includes('import.meta.url')) return code
  const { transform } = await import('esbuild')
  const place = relative(outdir, dirname(file)).split(sep).join('/') || '.'
  const here = `const urlOfThisModule = new URL('${place}/module.js', bundleUrl).href\n`
  const define = { 'import.meta.url': 'urlOfThisModule' }
  return here + (await transform(code, { define, format: 'esm', target: 'node20' })).code
}
