// A real S3 server (SeaweedFS) on loopback, for the drill and for tests.
import { execFileSync, spawn } from 'node:child_process'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { AwsClient } from 'aws4fetch'
import { supervise } from '../kit/command.mjs'
import { freePorts, until } from '../kit/index.mjs'
import { WITHOUT_AWS } from '../kit/without-aws.mjs'

const INSTALLED = join(tmpdir(), 'coppice-seaweedfs')
const START_TIMEOUT_MS = 120_000
const CREDENTIALS = { accessKeyId: 'coppice-test', secretAccessKey: 'coppice-test-secret' }

/** The path of `weed`: on the PATH, or installed from conda-forge. Undefined if neither works. */
export function findWeed() {
  const onPath = (name, more = []) =>
    [...(process.env.PATH ?? '').split(delimiter), ...more].map((dir) => join(dir, name)).find(existsSync)
  const find = () => onPath('weed', [join(INSTALLED, 'bin')])
  if (find() !== undefined || onPath('micromamba') === undefined) return find()
  try {
    const args = ['create', '-y', '-q', '-p', INSTALLED, '-c', 'conda-forge', 'seaweedfs']
    execFileSync('micromamba', args, { stdio: 'pipe', timeout: 300_000 })
  } catch (error) {
    console.warn(`SeaweedFS could not be installed: ${error.message}`)
  }
  return find()
}

/** Starts the server with one empty bucket, `backups`. `env` configures the coppice command for it. */
export async function startSeaweed(weed, dir) {
  mkdirSync(dir, { recursive: true })
  const credentials = [{ accessKey: CREDENTIALS.accessKeyId, secretKey: CREDENTIALS.secretAccessKey }]
  const identity = { name: 'test', credentials, actions: ['Admin', 'Read', 'Write', 'List'] }
  writeFileSync(join(dir, 's3.json'), JSON.stringify({ identities: [identity] }))
  const ports = await freePorts(8)
  const socket = join(dir, 's3.sock')
  const args = [
    ...['server', '-s3', `-dir=${dir}`, '-ip=127.0.0.1', '-ip.bind=127.0.0.1', '-master.telemetry=false'],
    ...['s3', 'master', 'volume', 'filer'].flatMap((part, i) => [
      `-${part}.port=${ports[2 * i]}`,
      `-${part}.port.grpc=${ports[2 * i + 1]}`,
    ]),
    ...[`-s3.config=${join(dir, 's3.json')}`, `-s3.localSocket=${socket}`, '-s3.port.iceberg=0'],
    ...[`-filer.localSocket=${join(dir, 'filer.sock')}`, '-master.volumeSizeLimitMB=1024', '-volume.max=32'],
  ]
  const child = spawn(weed, args, { cwd: dir, env: { HOME: dir }, stdio: ['ignore', 'ignore', 'pipe'] })
  let log = ''
  child.stderr.on('data', (data) => (log = (log + data).slice(-4_000)))
  const exited = supervise(child)
  const endpoint = `http://127.0.0.1:${ports[0]}`
  const client = new AwsClient({ ...CREDENTIALS, service: 's3', region: 'us-east-1', retries: 0 })
  const request = (path, init) => client.fetch(`${endpoint}/${path}`, init)
  // The server accepts requests before it can store anything.
  const isReady = async () => {
    await request('backups', { method: 'PUT' })
    return (await request('backups/probe', { method: 'PUT', body: 'x'.repeat(100_000) })).ok
  }
  await until('start of SeaweedFS', () => child.exitCode !== null || isReady(), START_TIMEOUT_MS)
  if (child.exitCode !== null) throw new Error(`SeaweedFS did not start: ${log}`)
  await request('backups/probe', { method: 'DELETE' })
  const env = {
    ...WITHOUT_AWS,
    AWS_ENDPOINT_URL_S3: endpoint,
    AWS_REGION: 'us-east-1',
    AWS_ACCESS_KEY_ID: CREDENTIALS.accessKeyId,
    AWS_SECRET_ACCESS_KEY: CREDENTIALS.secretAccessKey,
    AWS_SESSION_TOKEN: '',
    AWS_CONFIG_FILE: '/dev/null',
    AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
    no_proxy: '127.0.0.1',
  }
  const stop = async () => {
    child.kill('SIGKILL')
    await exited
  }
  return { env, port: ports[0], socket, request, stop }
}
