// Reports the changes of all processes to unstorage.
import { setTimeout as sleep } from 'node:timers/promises'
import { CompactedError, CoppiceError } from '@coppice/vkv'
import type { AdapterStore } from '@coppice/vkv/adapter'
import type { WatchCallback } from 'unstorage'

const RESTART_MS = 250

/** Resolves with the function that stops the watch, as soon as every later change will be reported. */
export async function watchItems(store: AdapterStore, callback: WatchCallback): Promise<() => Promise<void>> {
  const stop = new AbortController()
  const begin = (options = {}) => store.kv.watch('', { ...options, signal: stop.signal })
  // An exception of a listener is an uncaught exception, as with any event. It must not end the watch.
  const report: WatchCallback = (event, key) => queueMicrotask(() => callback(event, key))

  async function follow(first: ReturnType<typeof begin>): Promise<void> {
    for (let watch = first; ; watch = begin({ failFast: false })) {
      try {
        await watch.ready
        // If the watch was restarted after missing changes, any item may have changed, so report them all.
        if (watch !== first) for await (const key of store.keys()) report('update', key)
        for await (const { type, key } of store.changes(watch)) report(type === 'put' ? 'update' : 'remove', key)
        return
      } catch (error) {
        // A closed connection is not an error, because a storage may be disposed of while it is watched.
        if (stop.signal.aborted || (error instanceof CoppiceError && error.code === 'CLOSED')) return
        const isPassing = error instanceof CompactedError || (error instanceof CoppiceError && error.retryable)
        // Emit a warning, because unstorage offers no way to report the error of a watch.
        if (!isPassing) return process.emitWarning(`storage.watch has stopped: ${String(error)}`, 'CoppiceWarning')
        await watch.return()
      }
      await sleep(RESTART_MS)
    }
  }

  const first = begin()
  await first.ready
  const following = follow(first)
  return async () => {
    stop.abort()
    await following
  }
}
