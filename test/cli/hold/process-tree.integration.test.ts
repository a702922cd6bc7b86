// Which processes belong to a command that runs under a lock.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { allProcesses } from '../../../packages/server/src/process/processes.ts'
import { ProcessTree } from '../../../packages/cli/src/hold/process-tree.ts'

test('the tree of a process that does not exist is empty', () => {
  expect(new ProcessTree({ pid: 0, shared: undefined }).running()).toEqual([])
  expect(new ProcessTree({ pid: 0, shared: { group: 0, starter: 1, others: [] } }).running()).toEqual([])
})

test.skipIf(process.platform === 'win32')(
  'the tree of a shell has all its descendants, also after the shell has ended',
  async () => {
    const script = 'sleep 600 & echo $!; exit 0'
    const shell = spawn('sh', ['-c', script], { detached: true, stdio: ['ignore', 'pipe', 'ignore'] })
    const [output] = (await once(shell.stdout, 'data')) as [Buffer]
    if (shell.exitCode === null) await once(shell, 'exit')
    const family = new ProcessTree({ pid: shell.pid!, shared: undefined })
    expect(family.running()).toEqual([Number(output)])
    family.signal('SIGKILL')
    await family.gone()
    expect(allProcesses().some(({ pid }) => pid === Number(output))).toBe(false)
  },
)

test.runIf(process.platform === 'linux')(
  'a chain of processes that each start the next and exit never counts as ended',
  async () => {
    // The last one reads until this test lets it go.
    const script = 'next() { if [ $1 -gt 0 ]; then next $(($1 - 1)) & else read line <&3; fi; }; next 20'
    for (let round = 0; round < 20; round++) {
      const shell = spawn('sh', ['-c', script], { detached: true, stdio: ['ignore', 'ignore', 'ignore', 'pipe'] })
      await once(shell, 'exit')
      const running = new ProcessTree({ pid: shell.pid!, shared: undefined }).running()
      shell.stdio[3]!.destroy()
      expect(running).not.toEqual([])
    }
  },
)
