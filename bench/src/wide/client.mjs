// The benchmark's handle on a client process (client-process.mjs).
import { stop } from '../../../test/kit/servers.mjs'
import { nextMessage, startScript } from '../base/script.ts'

export function startClient(atEnd, settings) {
  const child = startScript(atEnd, new URL('client-process.mjs', import.meta.url), JSON.stringify(settings))
  return {
    /** Calls one of the process's `STEPS`. */
    async ask(step, ...args) {
      child.send({ step, args })
      const { result, error } = await nextMessage(child)
      if (error !== undefined) throw new Error(error)
      return result
    },
    stop: () => stop(child, 'SIGKILL'),
  }
}
