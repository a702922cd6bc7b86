// The preflight checks of the real kubeadm, with Coppice as its external etcd.
import { expect, onTestFinished, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { startCoppice } from '../../kit/servers.mjs'
import { kubeadm, preflightOf } from '../support/kubeadm.ts'

test.skipIf(kubeadm === undefined)("kubeadm's preflight accepts a secured cluster as its external etcd", async () => {
  const cluster = await startCoppice({ tls: true })
  onTestFinished(() => cluster.close())
  const { caFile, certFile, keyFile } = cluster.certificate
  const endpoints = cluster.addresses.map((each: string) => `https://${each}`)
  const log = await preflightOf({ endpoints, caFile, certFile, keyFile })
  expect(log).toContain('validating the external etcd version')
  expect(log).not.toContain('ExternalEtcd')
})

test.skipIf(kubeadm === undefined)(
  "kubeadm's preflight objects to an old etcd version that the operator has set",
  async () => {
    const dev = Host.dev()
    onTestFinished(() => dev.remove())
    await dev.start(['--replicas', '1', '--spares', '0', '--config-servers', '1'], {
      env: { COPPICE_ETCD_VERSION: '3.4.40' },
    })
    expect(await preflightOf({ endpoints: [`http://${dev.clusterJson.replicas[0]!.address}`] })).toMatch(
      /ExternalEtcdVersion.*Current version: 3\.4\.40/,
    )
  },
)
