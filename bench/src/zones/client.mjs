// Starts the process that runs the loads.
import { fork } from 'node:child_process'
import { nextMessage } from '../base/script.ts'
import { CLIENT } from './systems.mjs'

/** Returns a function that runs a load on the client's host, and resolves with its figure. */
export async function startClient(atEnd, network, ms) {
  const [execPath, ...execArgv] = [...network.on(CLIENT), process.execPath]
  const child = fork(new URL('client-process.mjs', import.meta.url), { execPath, execArgv })
  atEnd(() => void child.kill())
  await nextMessage(child)
  return async ({ addresses, credentials }, load, amount = ms) => {
    child.send({ addresses, credentials, load, ms: amount })
    const { figure, failure } = await nextMessage(child)
    if (failure !== undefined) throw new Error(failure)
    return figure
  }
}
