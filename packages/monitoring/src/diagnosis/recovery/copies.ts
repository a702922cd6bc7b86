// Finds servers that were started with a copy of another server's data directory, or that wait for the proof that
// theirs is no copy (PROTOCOL M1, M2).
import type { Finding } from '../finding.ts'
import type { InspectedCluster } from '../view/inspection.ts'
import { commandOf, type Context } from '../remedies.ts'

export function copyFindings({ servers }: InspectedCluster, context: Context): Finding[] {
  const pairs = servers
    .flatMap(({ vitals }) => vitals?.copies ?? [])
    .map(
      ({ id, address, refusedAddress }) => `${id} ran at ${address} and also at ${refusedAddress}, which was refused`,
    )
  if (pairs.length === 0) return []
  return [
    {
      name: 'copied-store',
      cause: `a data directory was copied: ${[...new Set(pairs)].join('; ')}`,
      effect: 'A refused server takes no part, but it replaces the other one if it starts while that one is down',
      next:
        'Disable the refused servers, or make them a test cluster with a complete new list in --peers of "coppice run" or "coppice server". ' +
        `This finding ends 15 minutes after the last refusal, or with: ${commandOf(context, 'recover --dismiss')}`,
    },
  ]
}

export function moveFindings({ servers }: InspectedCluster): Finding[] {
  return servers.flatMap(({ id, address, vitals }) =>
    vitals?.movingFrom === undefined
      ? []
      : {
          name: 'move-waits',
          cause: `${id} has moved from ${vitals.movingFrom} to ${address}, and too few config servers confirm that it has stopped there`,
          effect: `${id} takes no part until they do`,
          next: `Start the other config servers, or start ${id} at its former address. If all config servers have moved, give each server their new addresses`,
        },
  )
}
