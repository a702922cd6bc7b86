// The guard of a command that runs while something is held (guard.ts starts it): kills the command
// when its time is up, and ends it when its holder is gone.
import { ProcessTree } from './process-tree.js'
import { guardClock, type GuardOrder } from './guard.js'

const POLL_MS = 50
let order = JSON.parse(process.argv[2]!) as GuardOrder
const family = new ProcessTree(order.mark)
let timer: NodeJS.Timeout | undefined

process.on('message', (told: GuardOrder) => {
  order = told
  look()
})
process.once('disconnect', holderIsGone)
// Ctrl-Z stops the holder, but not the time.
process.on('SIGTSTP', () => undefined)

if (process.connected) look()
else holderIsGone()

function holderIsGone(): void {
  family.signal('SIGTERM')
  look()
}

function look(): void {
  clearTimeout(timer)
  const leftMs = order.killAt - guardClock()
  if (leftMs <= 0) family.signal('SIGKILL')
  // A holder that is there says itself when it is enough.
  if (!process.connected && family.running().length === 0) process.exit(0)
  timer = setTimeout(look, leftMs <= 0 || !process.connected ? POLL_MS : leftMs)
}
