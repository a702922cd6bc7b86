// What ends a verb from outside: a signal to this process. Whoever waits, connects or writes is
// woken by it.

const ENDING = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const

let isHangupPassedOn = false

/** While a command runs under this process, SIGHUP means what that makes of it, and ends no verb. */
export function passHangupOn(isPassedOn: boolean): void {
  isHangupPassedOn = isPassedOn
}

/**
 * Runs `work` with a signal that is aborted when this process is told to end. `reason`: what the
 * signal is aborted with.
 */
export async function interruptible<T>(work: (signal: AbortSignal) => Promise<T>, reason?: Error): Promise<T> {
  const interrupted = new AbortController()
  const interrupt = (name: NodeJS.Signals): void => {
    if (name !== 'SIGHUP' || !isHangupPassedOn) interrupted.abort(reason)
  }
  for (const name of ENDING) process.on(name, interrupt)
  try {
    return await work(interrupted.signal)
  } finally {
    for (const name of ENDING) process.off(name, interrupt)
  }
}
