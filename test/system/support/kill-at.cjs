// Preloaded with --require: kills this process with SIGKILL just before its KILL_AT-th step. A step is a change to a file
// or, with KILL_ON_SEND=1, also a write to a network connection. KILL_AT may also be the end of a path; the process is
// then killed before it changes that file. Unlike a timer, this does not depend on the host's speed.
const fs = require('node:fs')
const { syncBuiltinESMExports } = require('node:module')
const { TLSSocket } = require('node:tls')

const at = process.env.KILL_AT
let left = Number(at)
// The servers that this process starts are not affected.
delete process.env.KILL_AT

function count(owner, name) {
  const original = owner[name]
  owner[name] = function (...args) {
    if (--left === 0 || (Number.isNaN(left) && at && typeof args[0] === 'string' && args[0].endsWith(at)))
      process.kill(process.pid, 'SIGKILL')
    return original.apply(this, args)
  }
}

for (const name of ['renameSync', 'rmSync', 'writeFileSync']) count(fs, name)
for (const name of ['rename', 'rm']) count(fs.promises, name)
if (process.env.KILL_ON_SEND === '1') count(TLSSocket.prototype, 'write')
syncBuiltinESMExports()
