// The child process of a scheduled backup may hang, or die at any moment.
import { expect, test } from 'vitest'
import { BackupProcess } from '../../../../packages/server/src/backup/schedule/backup-process.ts'

const { signal } = new AbortController()

test('a backup process that dies within its result is reported with the cause of its death', async () => {
  const program = `fs.writeSync(3, '{"clus'); process.kill(process.pid, 'SIGKILL')`
  await expect(new BackupProcess().run(['-e', program], signal)).rejects.toThrow('ended with SIGKILL')
})

test('a backup process is stopped at a time limit, which grows until a slow one succeeds', async () => {
  const backups = new BackupProcess(50)
  await expect(backups.run(['-e', 'setInterval(() => {}, 1000)'], signal)).rejects.toThrow('did not finish')
  const slow = `setTimeout(() => fs.writeSync(3, '{"cluster":"a"}'), 200)`
  await expect.poll(() => backups.run(['-e', slow], signal)).toBe('a')
})
