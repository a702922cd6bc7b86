// Runs the loads that its parent names, from inside the benchmark's network.
import { GrpcClient } from '../base/grpc.mjs'
import { LOADS, STANDBY_LOADS } from './loads.mjs'

const clients = new Map()

function clientOf(address) {
  if (!clients.has(address)) clients.set(address, new GrpcClient(address))
  return clients.get(address)
}

process.on('message', ({ addresses, load, ms }) => {
  const run = LOADS[load] ?? STANDBY_LOADS[load]
  run(addresses.map(clientOf), ms).then(
    (figure) => process.send({ figure }),
    (error) => process.send({ failure: error.message }),
  )
})
process.on('disconnect', () => process.exit())
process.send('ready')
