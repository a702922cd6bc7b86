// Runs the loads that its parent names, from inside the benchmark's network.
import { GrpcClient } from '../base/grpc.mjs'
import { LOADS, STANDBY_LOADS } from './loads.mjs'

const clients = new Map()

function clientOf(address, credentials) {
  if (!clients.has(address)) clients.set(address, new GrpcClient(address, credentials))
  return clients.get(address)
}

process.on('message', ({ addresses, credentials, load, ms }) => {
  const run = LOADS[load] ?? STANDBY_LOADS[load]
  const hosts = addresses.map((address) => clientOf(address, credentials))
  run(hosts, ms).then(
    (figure) => process.send({ figure }),
    (error) => process.send({ failure: error.message }),
  )
})
process.on('disconnect', () => process.exit())
process.send('ready')
