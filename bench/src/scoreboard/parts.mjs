// The benchmarks of the scoreboard: their arguments for each size, and how their JSON becomes rows (base/results.mjs).
import { byCell } from '../../dist/base/rounds.js'
import { addFigure } from '../base/results.mjs'

export const SIZES = ['full', 'quick', 'tiny']

export const PARTS = {
  zones: {
    title: 'latency, ms',
    full: '--runs 3 --ms 2000',
    quick: '--runs 3 --ms 500',
    tiny: '--runs 1 --ms 100 --round-trips 2',
    headline: /^2 ms: 300 puts\/s, at the leader/,
    describe: (row) => `${row.replace(/^\d+ ms/, 'hosts $& apart')}, ms`,
  },
  reads: {
    title: 'time, ms',
    full: '--keys 100000 --runs 3',
    quick: '--keys 20000 --runs 3 --settle 5',
    tiny: '--keys 1000 --runs 1 --settle 1',
    headline: /^list all, pages of 500/,
    describe: (row) => `a large store: ${row}, ms`,
  },
  large: {
    title: '',
    always: '--systems etcd,coppice,release',
    full: '--mib 2048',
    quick: '--mib 256',
    tiny: '--mib 2',
    headline: /^private memory/,
    describe: (row) => `a large store: ${row}`,
  },
  fleet: {
    title: '',
    always: '--systems etcd,grpc,old-grpc',
    full: '--clients 1000 --runs 3',
    quick: '--clients 1000 --warm-up 15',
    tiny: '--clients 10 --warm-up 1 --seconds 1 --loads puts',
    headline: /^puts, % of a core/,
    describe: (row) => `many quiet clients: ${row}`,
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
    headline: /^put, 64 callers/,
    describe: (row) => `Node client: ${row}, ms for 1,000`,
    resultsOf({ runs }) {
      const results = {}
      for (const { mix, callers, system, opsPerSecond } of byCell(runs).flat())
        addFigure(results, `${mix}, ${callers} callers`, system.toLowerCase(), 1e6 / opsPerSecond)
      return results
    },
  },
}
