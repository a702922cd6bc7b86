// Archives a release's tests of the public API, byte for byte, as test/released/VERSION/tests.json.gz:
// `node test/released/api/make.mjs VERSION COMMIT`. It prints the test files that it leaves out, with the reasons.
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pack } from '../archive.mjs'
import { select } from './select.mjs'

const root = join(import.meta.dirname, '../../..')
const [version, commit] = process.argv.slice(2)
if (commit === undefined) throw new Error('usage: node test/released/api/make.mjs VERSION COMMIT')
const target = join(root, 'test/released', version)

const scratch = mkdtempSync(join(tmpdir(), 'coppice-released-'))
try {
  const archive = execFileSync('git', ['archive', commit], { cwd: root, maxBuffer: 2 ** 30 })
  execFileSync('tar', ['x'], { cwd: scratch, input: archive })
  const { files, omitted } = select(scratch)
  mkdirSync(target, { recursive: true })
  pack(scratch, { test: (path) => files.has(path) }, join(target, 'tests.json.gz'))
  for (const [path, reason] of omitted) process.stdout.write(`left out: ${path} ${reason}\n`)
} finally {
  rmSync(scratch, { recursive: true, force: true })
}
