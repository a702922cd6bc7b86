// The faults under which a dead holder must be freed in time. Each `run` begins when the holder dies, and leaves the sick
// server running once `ended` is aborted.
import { once } from 'node:events'
import https from 'node:https'
import { setTimeout as sleep } from 'node:timers/promises'
import { createSecureContext } from 'node:tls'

const CHURNING_CLIENTS = 32

const OF_ONE_SERVER = {
  'host-dies': {
    async run(sick) {
      // A dead host closes no connection.
      sick.signal('SIGSTOP')
      await sleep(7_000)
      await sick.crash()
    },
  },
  'spare-pauses': {
    spares: 1,
    async run(sick, ended) {
      while (!ended.aborted) {
        sick.signal('SIGSTOP')
        await sleep(1_500)
        sick.signal('SIGCONT')
        await sleep(3_500)
      }
    },
  },
  'backup-crashes': {
    ttlSeconds: 15,
    async run(sick, ended) {
      while (!ended.aborted) await Promise.all([sick.crash(), sleep(10_000)])
    },
  },
}

export const FAULTS = {
  quiet: { run: () => undefined },
  ...Object.fromEntries(
    Object.entries(OF_ONE_SERVER).flatMap(([name, fault]) => [
      [name, fault],
      [`${name}+clients`, { ...fault, hasClients: true }],
    ]),
  ),
  'tls-churn': { tls: true, hasClients: true, run: churn },
}

async function churn({ address }, ended) {
  // The servers are this benchmark's own, and etcd signs its certificates itself.
  const options = {
    agent: false,
    rejectUnauthorized: false,
    secureContext: createSecureContext({ ecdhCurve: 'X25519' }),
  }
  const client = async () => {
    while (!ended.aborted) {
      const [response] = await once(https.get(`https://${address}/version`, options), 'response')
      await response.toArray()
    }
  }
  await Promise.all(Array.from({ length: CHURNING_CLIENTS }, client))
}
