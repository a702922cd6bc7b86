// The guard process that guard.ts starts for a command under a lock. The guard kills the command when the lock may have
// expired. It also sends the command SIGTERM if the process that holds the lock has died.
import { ProcessTree } from './process-tree.ts'
import { guardClock, type GuardOrder } from './guard.ts'

const POLL_MS = 50
let order = JSON.parse(process.argv[2]!) as GuardOrder
const family = new ProcessTree(order.mark)
let timer: NodeJS.Timeout | undefined

process.on('message', (received: GuardOrder) => {
  order = received
  look()
})
process.once('disconnect', holderIsGone)
// Ignore Ctrl-Z. It suspends the process that holds the lock, but the guard must keep running to stop the command
// before the lock expires.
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
  // Exit only after the lock's holder has died and the command is gone. A living holder ends the guard itself.
  if (!process.connected && family.running().length === 0) process.exit(0)
  timer = setTimeout(look, leftMs <= 0 || !process.connected ? POLL_MS : leftMs)
}
