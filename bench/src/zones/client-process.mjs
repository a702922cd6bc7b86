// Runs the loads that its parent names, from inside the benchmark's network.
import { GrpcClient } from '../base/grpc.mjs'
import { LOADS } from './loads.mjs'

const clients = new Map()

function clientOf(address) {
  if (!clients.has(address)) clients.set(address, new GrpcClient(address))
  return clients.get(address)
}

process.on('message', ({ addresses, load, ms }) => {
  LOADS[load](addresses.map(clientOf), ms).then(
    (figure) => process.send({ figure }),
    (error) => process.send({ failure: error.message }),
  )
})
process.on('disconnect', () => process.exit())
process.send('ready')
