// One process of the cluster. It is started in advance, and then takes the role that its parent assigns: a config
// server, a replica that hosts both state machines, or the mailer, which executes the shop's effects.
import { connectClerk } from '@coppice/clerk'
import { createLogger } from '@coppice/runtime/server'
import { startConfigServer } from '@coppice/server/configsvc'
import { startReplica } from '@coppice/server/replica'
import { bank } from './bank.mjs'
import { shop } from './shop.mjs'

const FIRST_MAILS = 20

const BEGIN = {
  config: ({ id, address: listen, dataDir, configServers: peers }, logger) =>
    startConfigServer({ id, listen, dataDir, peers, logger }),
  replica: ({ id, address: listen, dataDir, configServers }, logger) => {
    const createGroup = async () => ({ machine: bank, logger })
    return startReplica({ id, listen, dataDir, configServers, logger, group: 'main', machine: shop, createGroup })
  },
  // The mailer counts as ready only after it has sent some mails. Otherwise it could be killed every time before it
  // made progress.
  mailer: async ({ configServers }) => {
    const addresses = configServers.map(({ address }) => address)
    const clerk = await connectClerk(addresses, { timeout: '10m' })
    let sent = 0
    await new Promise((resolve) => {
      const mail = async ({ n }, { key }) => {
        // The parent is the receiver.
        await new Promise((resolve) => process.send({ n, key }, resolve))
        if (++sent === FIRST_MAILS) resolve()
      }
      shop.handleEffects({ clerk }, { mail })
    })
  },
}

process.once('disconnect', () => process.exit())
process.once('message', async (options) => {
  const { id, role } = options
  await BEGIN[role](options, createLogger({ id, role }))
  process.send('ready')
})
process.send('loaded')
