// The pause of a server or client, on the timers that an application's tests cannot fake.
import { setTimeout } from './timers.ts'

/** Resolves after `ms`. With `ref: false`, the pause does not keep the process alive. */
export function sleep(ms: number, { ref = true } = {}): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, ms)
    if (!ref) timer.unref()
  })
}
