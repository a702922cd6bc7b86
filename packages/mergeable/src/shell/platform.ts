// The clocks, timers and random ids of a workspace. Node and browsers have the same APIs for them.
import type { CopyPorts } from '../client/ports.js'

const warned = new Set<string>()

export const platform: Omit<CopyPorts, 'storage'> = {
  wallMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  randomId: () => [...crypto.getRandomValues(new Uint8Array(16))].map((byte) => (byte % 36).toString(36)).join(''),
  // An import would not load in a browser.
  bind: (listener) =>
    globalThis.process?.getBuiltinModule?.('node:async_hooks').AsyncResource.bind(listener) ?? listener,
  warn(message) {
    if (warned.has(message)) return
    warned.add(message)
    // oxlint-disable-next-line no-console
    if (globalThis.process?.emitWarning === undefined) console.warn(message)
    else process.emitWarning(message, 'CoppiceWarning')
  },
  after(delayMs, run) {
    const timer = setTimeout(run, delayMs)
    return () => clearTimeout(timer)
  },
}
