// A machine that several groups of one server can host.
import { command, defineMachine, query } from '@coppice/machine'

const { kill, pid } = process
let runs = 0

export const small = defineMachine({
  name: 'small',
  version: 1,
  timeLimit: '300ms',
  initial: () => ({ count: 0 }),
  commands: {
    count: command((s) => ++s.count),
    runs: command(() => ++runs),
    loop: command(() => {
      for (;;);
    }),
    crash: command(() => kill(pid, 'SIGKILL')),
    plan: command((_, __, context) => context.after('1h', 'count')),
  },
  queries: { pid: query(() => pid) },
})
