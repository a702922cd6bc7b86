#!/usr/bin/env node
// In a clone, starts the bundled command unless a package was compiled after the bundle was made. The bundle starts
// several times faster than the modules in dist. BENCH_UNBUNDLED=1 selects the modules, so that a profile names their files.
const { readdirSync, statSync } = require('node:fs')
const { join } = require('node:path')

const packages = join(__dirname, '..', '..')
const bundled = join(packages, '..', 'dist', 'packages')
const modified = (...path) => statSync(join(...path), { throwIfNoEntry: false })?.mtimeMs

function isBundleCurrent() {
  const madeAt = modified(bundled, '.inputs')
  if (madeAt === undefined) return false
  const dirs = readdirSync(packages, { withFileTypes: true }).filter((entry) => entry.isDirectory())
  return dirs.every(({ name }) => !(modified(packages, name, 'dist', '.tsbuildinfo') > madeAt))
}

if (process.env.BENCH_UNBUNDLED !== '1' && isBundleCurrent()) require(join(bundled, 'cli', 'bin', 'coppice.js'))
else void import('../dist/main.js')
