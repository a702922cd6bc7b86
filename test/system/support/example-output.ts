// The output of the programs directly in examples/.
import { basename } from 'node:path'
import { expect } from 'vitest'
import { runNode } from '../../kit/command.mjs'
import type { Host } from '../../kit/host.ts'

export const EXAMPLE_OUTPUT: Readonly<Record<string, string | RegExp>> = {
  'hello-kv.mjs': `written at version true
read: hello
swapped: false - it was hello
hello/user/1 is Ada
hello/user/2 is Grace
both deleted: true
`,
  'fencing.mjs': `the sleeper has the lock and is stopped
the next holder's token is larger: true; the former one did not release: expired
the sleeper goes on and writes: refused as FENCED
the order is shipped
`,
  'feature-flags.mjs': `at first: false false
turned on: true true
a second later: false false
`,
  'leader-election.mjs': `leader 1: the store names it too: true
leader 2: the store names it too: true
leader 3: the store names it too: true
three different leaders: true
their tokens grow: true
`,
  'rate-limiter.mjs': `20 calls at once: 5 allowed
another user: allowed
`,
  'ticket-desk.mjs': `without a network
  north sells A1 to Ada: true
  north sells A2 to Ben: true
  north sells A2 to Fay: false
  south sells A1 to Cleo: true
  south sells A3 to Dan: true
  south sells A2 to Eve: true
north has a network again
south has a network again
  A1 was sold elsewhere: Cleo gets A4
  A2 was sold elsewhere: Eve gets the money back
the hall: A1 Ada, A2 Ben, A3 Dan, A4 Cleo; in the till: 40
`,
  'saga.mjs': `ada: paid
ben: given back: ben has too little money
free seats: 4
money: { ada: 70, ben: 10 }
`,
  'auction.mjs': `ada leads with 20
ben must bid more than 20
ben leads with 25
clock: sold to ben for 25
vase: nobody wanted it
too late: clock is not for sale
`,
  'state-machine.mjs': 'apply 40: 40\napply 2: 42\nread: 42\n',
  'cache.mjs': 'cached: blue\nafter the write: green\n',
  'bank.mjs': `total at the start: 1000
total during the transfers: 1000
a teller with two locks was killed by SIGKILL
total after the crash: 1000
`,
  'clerk.mjs': 'read 0\nwrite 1: ok\n',
  // This one runs last, because the cluster is still recovering from its kills when it ends.
  'exactly-once-counter.mjs': /^400 increments, 3 primaries killed: the counter says 400$/m,
}

/** The environment variables that lead an example to this cluster. */
export function settingsOf(dev: Host): Record<string, string> {
  const config = dev.clusterJson.configServers.map(({ address }) => address).join(',')
  return { COPPICE_CONFIG: config, COPPICE_DATA: dev.dataDir }
}

/** Runs the example in `file` on a cluster, and checks its exit code and its output. */
export async function expectExampleOutput(file: string, dev: Host): Promise<void> {
  const { code, out, err } = await runNode([file], { env: settingsOf(dev) })
  expect({ code, err: err.replace(/^killed .*\n/gm, '') }).toEqual({ code: 0, err: '' })
  const expected = EXAMPLE_OUTPUT[basename(file)]!
  if (typeof expected === 'string') expect(out).toBe(expected)
  else expect(out).toMatch(expected)
}
