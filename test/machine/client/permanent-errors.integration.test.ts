// Effect workers and topic watches end with the permanent error of their connection.
import { startEmbedded } from '@coppice/embedded'
import { defineMachine } from '@coppice/machine'
import { expect, test } from 'vitest'

test('a worker and a watch end with the error of their closed connection', async () => {
  const idle = defineMachine({ name: 'idle', version: 1, initial: () => ({}), commands: {} })
  const cluster = await startEmbedded({ machine: idle, replicas: 1 })
  const db = await cluster.connect({ timeout: '60s' })
  const errors: unknown[] = []
  const worker = idle.handleEffects(db, { mail: () => undefined }, { onError: (error) => errors.push(error) })
  const watch = db.machine(idle).watch('topic')
  await watch.ready
  const ended = expect(watch.next()).rejects.toMatchObject({ code: 'CLOSED' })
  await db.close()
  await ended
  await worker.close()
  expect(worker.error).toMatchObject({ code: 'CLOSED' })
  expect(errors).toEqual([worker.error])
  await cluster.close()
})
