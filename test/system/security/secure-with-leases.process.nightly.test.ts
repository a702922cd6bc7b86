// `coppice secure` on a group with so many etcd leases that its gateways stay connected without callers.
import { expect, onTestFinished, test } from 'vitest'
import { Host } from '../../kit/host.ts'

test('the connections that gateways keep for themselves do not count as clients that would be locked out', async () => {
  const dev = Host.dev()
  onTestFinished(async () => void (await dev.stop()))
  await dev.start(['--spares', '0', '--config-servers', '1'])
  const { id, address } = dev.clusterJson.replicas[0]!
  const grant = async (): Promise<void> => {
    const response = await fetch(`http://${address}/v3/lease/grant`, { method: 'POST', body: '{"TTL":3600}' })
    expect(await response.json()).toMatchObject({ TTL: '3600' })
  }
  for (let i = 0; i < 50; i++) await Promise.all(Array.from({ length: 10 }, grant))
  // This gateway has had a real caller without a token.
  await dev.succeed('restart', id)
  await dev.succeed('secure')
  expect(await dev.coppice(['secure', '--enforce'])).toMatchObject({ code: 0 })
}, 180_000)
