// Runs `coppice server replica`, but postpones its scrub and its repairs while the file DATA.held exists. Otherwise the first
// operation that meets some damage would have all of it repaired, and each operation would need a cluster of its own.
import assert from 'node:assert/strict'
import fs from 'node:fs'
import { createRequire } from 'node:module'
import { COMMAND } from '../../kit/command.mjs'

/** Each pattern occurs once in the bundle, where a background task that is due begins to work. */
const EDITS = [
  [
    /this\.\s*wakeAt=\s*1\/0,\s*this\.\s*#isAsleep=!1,\s*this\.\s*#resume\(\)/g,
    'areRepairsHeld()?this.wakeAt+=100:($&)',
  ],
  [
    /this\.\s*#nextAt=\s*1\/0,\s*this\.\s*#progress/g,
    'if(this.#isRepair&&areRepairsHeld())return void(this.#nextAt=this.#s.step.now+100);$&',
  ],
]

const dataDir = process.argv[process.argv.indexOf('--data') + 1]
globalThis.areRepairsHeld = () => fs.existsSync(`${dataDir}.held`)

const { readFileSync } = fs
fs.readFileSync = (path, ...rest) => {
  const content = readFileSync(path, ...rest)
  return String(path).endsWith('main.cjs') ? edited(content) : content
}
process.argv.splice(1, 1, COMMAND, 'server', 'replica')
createRequire(import.meta.url)(COMMAND)

function edited(bundle) {
  // The first line names the cache of the compiled code, which the unedited command must not share.
  let source = bundle.replace('// ', '// held-')
  for (const [pattern, replacement] of EDITS) {
    assert.equal(source.match(pattern)?.length, 1, `the bundle must match ${pattern} once`)
    source = source.replace(pattern, replacement)
  }
  return source
}
