// An etcd as a team runs it: with TLS, client certificates, and a user with its own prefix for each program.
import { spawn } from 'node:child_process'
import { chmodSync } from 'node:fs'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { supervise } from '../../kit/command.mjs'
import { freeAddress, until } from '../../kit/index.mjs'
import { run, stop } from '../../kit/servers.mjs'
import { etcdctlAt } from '../../oracles/etcd/etcdctl.mjs'

export const PASSWORDS = { patroni: 'of-patroni', worker: 'of-the-worker' }
const PREFIXES = { patroni: '/service/', worker: '/workers/', dns: '/skydns/' }
/** etcd's JSON gateway refuses a certificate with a Common Name, so clients with passwords have `plain`. */
const SUBJECTS = { ca: '/CN=etcd CA', server: '/O=servers', root: '/CN=root', dns: '/CN=dns', plain: '/O=clients' }

/** Writes NAME.crt and NAME.key into `dir` for each of the subjects. */
async function createCertificates(dir: string): Promise<void> {
  for (const [name, subject] of Object.entries(SUBJECTS)) {
    const leaf = ' -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1'
    const request = `req -x509 -newkey rsa:2048 -nodes -keyout ${name}.key -out ${name}.crt${name === 'ca' ? '' : leaf}`
    await run('openssl', [...request.split(' '), '-subj', subject], { cwd: dir })
  }
  // Patroni runs as another user.
  chmodSync(join(dir, 'plain.key'), 0o644)
}

export function etcdctlAsRoot(dir: string, endpoints: string[], caFile: string) {
  return etcdctlAt(endpoints, `--cacert=${caFile}`, `--cert=${dir}/root.crt`, `--key=${dir}/root.key`)
}

export async function startSecuredEtcd(dir: string) {
  await createCertificates(dir)
  const [address, peer] = [await freeAddress(), `http://${await freeAddress()}`]
  const flags = `--listen-client-urls=https://${address} --advertise-client-urls=https://${address}
    --listen-peer-urls=${peer} --initial-advertise-peer-urls=${peer} --initial-cluster=default=${peer}
    --cert-file=server.crt --key-file=server.key --trusted-ca-file=ca.crt --client-cert-auth`
  const child = spawn('etcd', flags.split(/\s+/), { cwd: dir, stdio: 'ignore' })
  void supervise(child)
  const close = () => stop(child, 'SIGKILL')
  onTestFinished(close)
  const caFile = join(dir, 'ca.crt')
  const etcdctl = etcdctlAsRoot(dir, [address], caFile)
  await until('etcd', () => etcdctl(['get', 'ready']))
  const setup = [
    ...['root', 'dns'].map((user) => `user add ${user} --no-password`),
    ...Object.entries(PASSWORDS).map(([user, password]) => `user add ${user}:${password}`),
    ...Object.entries(PREFIXES).flatMap(([user, prefix]) => [
      `role add ${user}`,
      `role grant-permission ${user} readwrite ${prefix} --prefix`,
      `user grant-role ${user} ${user}`,
    ]),
    'user grant-role root root',
    'auth enable',
  ]
  for (const line of setup) await etcdctl(line.split(' '))
  return { endpoints: [address], caFile, close }
}
