// The IPC channel between `coppice dev` or `coppice run` and the servers that it starts. A server reports when it is
// ready, stops when the channel closes, and forwards to its parent the admin actions that users request on its
// dashboard.
import type { DashboardAction, ServerSupervisor } from '@coppice/monitoring'

/** The environment variable that tells a child which command has started it. */
export const FROM_DEV = 'COPPICE_FROM_DEV'

/** A message from a child. */
export type FromChild = { readonly ready: true } | { readonly deed: DashboardAction; readonly number: number }
/** The parent's reply. */
interface Done {
  readonly number: number
  readonly words: string
  readonly failed: boolean
}

/** The supervisor that started this process. */
export function supervisorOfProcess(): ServerSupervisor {
  const by = process.env[FROM_DEV]
  if (by === 'run') return { by }
  return by === 'dev' && process.send !== undefined ? { by, carryOut: askParent } : { by: 'server' }
}

/** The part of a child process that carries the parent's replies. */
interface ChildChannel {
  readonly connected: boolean
  send(message: Done, callback: () => void): unknown
}

let asked = 0

function askParent(action: DashboardAction): Promise<string> {
  const number = ++asked
  return new Promise((resolve, reject) => {
    const onDone = (done: Done): void => {
      if (done.number !== number) return
      process.off('message', onDone)
      if (done.failed) reject(new Error(done.words))
      else resolve(done.words)
    }
    process.on('message', onDone)
    process.send!({ deed: action, number } satisfies FromChild)
  })
}

/** The parent's handler for a request from a child. */
export function answerChild(child: ChildChannel, received: FromChild, carryOut: ServerSupervisor['carryOut']): void {
  if (!('deed' in received) || carryOut === undefined) return
  const answer = (message: string, failed: boolean): void => {
    const done: Done = { number: received.number, words: message, failed }
    // The action may have killed the very child that requested it.
    if (child.connected) child.send(done, () => undefined)
  }
  carryOut(received.deed).then(
    (message) => answer(message, false),
    (error: Error) => answer(error.message, true),
  )
}

/**
 * Tells the parent, if there is one, that this process is ready, and calls `stop` once the parent
 * is gone.
 */
export function attachToParent(stop: () => void): void {
  if (process.env[FROM_DEV] === undefined || process.send === undefined) return
  process.once('disconnect', stop)
  // The channel must not keep a stopped server's process alive, because the parent restarts it only after it has
  // exited.
  process.channel?.unref()
  process.send({ ready: true } satisfies FromChild)
}
