// The clocks, timers and random ids of a workspace. Node and browsers have the same APIs for them.
import type { CopyPorts } from '../client/ports.ts'

export const platform: Omit<CopyPorts, 'storage'> = {
  wallMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  randomId: () => [...crypto.getRandomValues(new Uint8Array(16))].map((byte) => (byte % 36).toString(36)).join(''),
  // An import would not load in a browser.
  bind: (listener) =>
    globalThis.process?.getBuiltinModule?.('node:async_hooks').AsyncResource.bind(listener) ?? listener,
  after(delayMs, run) {
    const timer = setTimeout(run, delayMs)
    return () => clearTimeout(timer)
  },
}
