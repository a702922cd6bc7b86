// The S3 client against mocks of S3, of AWS's credential services and of a proxy. The checks are in
// support/s3-checks.mjs. They run in a network namespace that has only loopback, with nothing of the caller's
// environment, so that no mistake can reach a real service or a real metadata address.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { TestCa } from '../../runtime/support/tls-kit.ts'
import { COMMAND, endOf } from '../../kit/command.mjs'
import { WITHOUT_AWS } from '../../kit/without-aws.mjs'

const CHECKS = fileURLToPath(new URL('../support/s3-checks.mjs', import.meta.url))
const UNSHARE = [process.getuid?.() === 0 ? '-n' : '-rn', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh']
const canIsolate = spawnSync('unshare', [...UNSHARE, 'true']).status === 0

test.skipIf(!canIsolate)('the S3 client repeats transient errors, renews credentials and uses proxies', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-s3-client-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const issued = await (await TestCa.create()).issue('s3', { ip: '127.0.0.1' })
  for (const name of ['key', 'chain', 'roots'] as const) writeFileSync(join(dir, name), issued[name])
  const other = await (await TestCa.create('private')).issue('s3', { ip: '127.0.0.1' })
  writeFileSync(join(dir, 'private.pem'), `${other.chain}\n${other.key}`)
  writeFileSync(join(dir, 'private-ca'), other.roots)
  const env = { ...WITHOUT_AWS, PATH: process.env['PATH'], HOME: dir, NODE_EXTRA_CA_CERTS: join(dir, 'roots') }
  const child = spawn('unshare', [...UNSHARE, process.execPath, '--test-reporter=tap', CHECKS], { cwd: dir, env })
  onTestFinished(() => void child.kill('SIGKILL'))
  const { code, out, err } = await endOf(child)
  expect(code, out + err).toBe(0)
  expect(out).toMatch(/^# pass 32$/m)
})

test("the bundled command lists a bucket with the package's own SDK, and prints no warning", async () => {
  const paths: string[] = []
  const server = createServer(({ url }, response) => (paths.push(url!), response.end('<ListBucketResult/>')))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  const env = {
    ...WITHOUT_AWS,
    HOME: tmpdir(),
    AWS_ENDPOINT_URL_S3: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    AWS_ACCESS_KEY_ID: 'id',
    AWS_SECRET_ACCESS_KEY: 'secret',
  }
  const ran = await endOf(spawn(process.execPath, [COMMAND, 'backup', 'ls', 's3://bucket/own/'], { env }))
  expect(ran).toMatchObject({ code: 0, err: 's3://bucket/own/ holds no such backups\n' })
  expect(paths).toEqual(['/bucket/?list-type=2&prefix=own%2F'])
})
