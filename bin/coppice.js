#!/usr/bin/env node
// The command of the package `coppice`, both as it is installed and in a clone.
// This file is CommonJS, which Node starts sooner than an ECMAScript module.
const { existsSync } = require('node:fs')
const { join } = require('node:path')

const at = (path) => join(__dirname, '..', path)
const has = (path) => existsSync(at(path))

const notBuilt =
  () => `coppice is installed but not built, because its "prepare" script did not run when it was packed or fetched from git.
This happens with --ignore-scripts, and with package managers that block scripts by default.

Build a tarball from a clone of the repository. The tarball then installs without any script:
  npm pack --quiet --ignore-scripts=false /PATH/TO/coppice
  npm install --ignore-scripts ./coppice-${require('../package.json').version}.tgz`

function fail(message) {
  process.stderr.write(`${message}\n`)
  process.exit(1)
}

const problem = require('./node-version.cjs').nodeProblem(process.versions.node)
if (problem !== undefined) fail(problem)

const BUNDLE = 'dist/packages/cli/bin/coppice.js'
const SOURCES = 'packages/cli/bin/coppice.js'

// A clone runs its sources, unless a bundle has been built from them as they are.
if (has(SOURCES) && !require('../scripts/package/inputs.cjs').isBundleCurrent())
  import('../scripts/setup.mjs')
    .then(({ setup }) => setup())
    .then(
      () => import(`../${SOURCES}`),
      (error) => fail(error.message),
    )
else if (has(BUNDLE)) require(at(BUNDLE))
else fail(notBuilt())
