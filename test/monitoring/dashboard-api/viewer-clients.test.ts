// The clients through which a replica makes the dashboard's changes.
import { ViewerClients } from '@coppice/monitoring'
import { CoppiceError, type ErrorCode } from '@coppice/protocol'
import { expect, test } from 'vitest'

test('requests with the same token share a client until its session ends', async () => {
  const clients = new ViewerClients()
  const log: string[] = []
  const request = (token: string, code?: ErrorCode) => {
    const open = () => (log.push(`open ${token}`), { close: async () => void log.push(`close ${token}`) })
    return clients.use({ peer: undefined, secure: true, group: 'main', token }, open, async () => {
      if (code !== undefined) throw new CoppiceError(code, { code, outcome: 'not-applied', retryable: false })
    })
  }
  await Promise.all([request('a'), request('a'), request('b')])
  await expect(request('b', 'UNAUTHORIZED')).rejects.toThrow('UNAUTHORIZED')
  await expect(request('a', 'SESSION_EXPIRED')).rejects.toThrow('SESSION_EXPIRED')
  await Promise.all([request('a'), request('b')])
  await clients.closeAll()
  expect(log).toEqual(['open a', 'open b', 'close a', 'open a', 'close b', 'close a'])
})

test('a client is closed soon after its last request, and never during one', async () => {
  const clients = new ViewerClients()
  const closed: string[] = []
  const request = (token: string, work: Promise<void>) =>
    clients.use(
      { peer: undefined, secure: false, group: 'main', token },
      () => ({ close: async () => void closed.push(token) }),
      () => work,
    )
  const slow = Promise.withResolvers<void>()
  const pending = request('busy', slow.promise)
  await request('busy', Promise.resolve())
  await request('idle', Promise.resolve())
  await expect.poll(() => closed).toEqual(['idle'])
  slow.resolve()
  await pending
  await expect.poll(() => closed).toEqual(['idle', 'busy'])
})
