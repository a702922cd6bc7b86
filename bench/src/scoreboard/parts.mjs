// The benchmarks of the scoreboard: their arguments for each size, and how their JSON becomes rows (base/results.mjs).
// `summary` names the rows that the README shows, with their titles there.
import { byCell } from '../base/rounds.ts'
import { addFigure } from '../base/results.mjs'

export const SIZES = ['full', 'quick', 'tiny']

export const PARTS = {
  zones: {
    title: 'latency, ms',
    full: '--runs 3 --ms 2000',
    quick: '--runs 3 --ms 500',
    tiny: '--runs 1 --ms 100 --round-trips 2',
    summary: {
      '2 ms: a lone put, at the leader': 'one put, hosts 2 ms apart, ms',
      '2 ms: a get at a follower, under writes': 'a read at another replica during writes, ms',
      '2 ms: lock and unlock, 3 contenders': 'lock and unlock with 3 contenders, ms',
    },
  },
  reads: {
    title: 'time, ms',
    full: '--keys 100000 --runs 3',
    quick: '--keys 20000 --runs 3 --settle 5',
    tiny: '--keys 1000 --runs 1 --settle 1',
  },
  large: {
    title: '',
    always: '--systems etcd,coppice,release',
    full: '--mib 2048',
    quick: '--mib 256',
    tiny: '--mib 2',
    summary: {
      'private memory of a member, MiB': 'memory of a member with SIZE MiB of data, MiB',
      'kill all, until the first read, s': 'restart of all members with SIZE MiB of data, s',
    },
  },
  fleet: {
    title: '',
    always: '--systems etcd,grpc,old-grpc',
    full: '--clients 1000 --runs 3',
    quick: '--clients 1000 --warm-up 15',
    tiny: '--clients 10 --warm-up 1 --seconds 1 --loads puts',
    resultsOf: (rows) =>
      Object.fromEntries(
        Object.entries(rows).map(([row, { etcd, grpc, 'old-grpc': release }]) => [
          row,
          { coppice: grpc, etcd, release },
        ]),
      ),
  },
  peers: {
    title: 'ms for 1,000 operations',
    always: '--systems coppice,etcd,redis --replicas 3',
    full: '--runs 3',
    quick: '--runs 1 --seconds 1 --keys 10000',
    tiny: '--runs 1 --seconds 1 --keys 100 --mix put --callers 64',
    summary: { 'put, 64 callers': '1,000 puts from a Node client with 64 callers, ms' },
    resultsOf({ runs }) {
      const results = {}
      for (const { mix, callers, system, opsPerSecond } of byCell(runs).flat())
        addFigure(results, `${mix}, ${callers} callers`, system.toLowerCase(), 1e6 / opsPerSecond)
      return results
    },
  },
  queue: {
    title: 'time, ms',
    full: '--runs 5',
    quick: '--runs 1 --ms 1000 --warm-up 20000',
    tiny: '--runs 1 --ms 100 --warm-up 100 --floods 64:1x4',
  },
}
