// The checks of s3-client.process.test.ts. Every endpoint is a mock on loopback, and is set explicitly.
import assert from 'node:assert/strict'
import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import { connect } from 'node:net'
import { networkInterfaces } from 'node:os'
import { pipeline, Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { after, beforeEach, test } from 'node:test'
import { backupAt, filesBelow, targetAt } from '@coppice/server/internal/backup'
import { readAwsSettings } from '../../../packages/server/src/backup/storage/aws-settings.ts'
import { proxyFor } from '../../../packages/server/src/backup/storage/aws-transport.ts'
import { sourceOf } from '../../../packages/server/src/backup/storage/s3-credentials.ts'
import { WITHOUT_AWS } from '../../kit/without-aws.mjs'

assert.deepEqual(Object.keys(networkInterfaces()), ['lo'], 'these checks need a namespace that has only loopback')

const DATA = randomBytes(300_000)
const URL_OF_FILE = 's3://bucket/a b.backup'
const errorXml = (code) => `<?xml version="1.0"?>\n<Error><Code>${code}</Code><Message>as planned</Message></Error>`
const refuse = (status, code, headers) => (response) => response.writeHead(status, headers).end(errorXml(code))
const reset = (response) => response.destroy()

/** The requests that the mocks have received. */
let requests
/** For each operation, the handlers of its next requests. A handler may call `serve` for the usual response. */
let faults
let stored
let part
/** The credentials are numbered, and are valid for this long. */
let issued = 0
let lifetimeMs

const OPERATIONS = {
  /** The bucket has Object Lock, so it refuses a part without a matching checksum. */
  part({ headers, body }) {
    if (headers['content-md5'] !== createHash('md5').update(body).digest('base64'))
      return [400, errorXml('InvalidRequest')]
    part = body
    return [200, '', { etag: '"part"' }]
  },
  start: () => [200, '<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>'],
  complete({ headers }) {
    if (headers['if-none-match'] === '*' && stored !== undefined) return [412, errorXml('PreconditionFailed')]
    if (part === undefined) return [404, errorXml('NoSuchUpload')]
    ;[stored, part] = [part, undefined]
    return [200, '<CompleteMultipartUploadResult/>']
  },
  abort: () => [204, ''],
  list: () => [200, '<ListBucketResult><Contents><Key>file</Key></Contents></ListBucketResult>'],
  get({ headers }) {
    const from = Number(/bytes=(\d+)-/.exec(headers.range)?.[1] ?? 0)
    return [from === 0 ? 200 : 206, stored.subarray(from), { etag: '"object"' }]
  },
  sts({ body }) {
    const action = new URLSearchParams(String(body)).get('Action')
    const { Token: SessionToken, ...rest } = newCredentials()
    const fields = Object.entries({ ...rest, SessionToken }).map(([name, value]) => `<${name}>${value}</${name}>`)
    const result = `<${action}Result><Credentials>${fields.join('')}</Credentials></${action}Result>`
    return [200, `<${action}Response>${result}</${action}Response>`]
  },
  container: () => [200, JSON.stringify(newCredentials())],
  metadata: () => [404, ''],
}

function newCredentials() {
  const Expiration = new Date(Date.now() + lifetimeMs).toISOString()
  return { AccessKeyId: `key${++issued}`, SecretAccessKey: 'secret', Token: `token${issued}`, Expiration }
}

function operationOf({ method, url }) {
  const { hostname, pathname, search } = new URL(url, 'http://mock')
  if (pathname.startsWith('/latest/')) return 'metadata'
  if (!pathname.startsWith('/bucket') && !hostname.startsWith('bucket.'))
    return pathname === '/container' ? 'container' : 'sts'
  if (method === 'POST') return search.includes('uploadId') ? 'complete' : 'start'
  return { PUT: 'part', DELETE: 'abort' }[method] ?? (search.includes('list-type') ? 'list' : 'get')
}

async function handle(incoming, response) {
  const { url, headers } = incoming
  const request = { operation: operationOf(incoming), url, headers, body: await buffer(incoming) }
  requests.push(request)
  const perform = () => OPERATIONS[request.operation](request)
  const fault = faults[request.operation]?.shift()
  if (fault !== undefined) return fault(response, perform)
  const [status, body, more] = perform()
  response.writeHead(status, more).end(body)
}

async function listen(server) {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  after(() => server.close().closeAllConnections())
  return `127.0.0.1:${server.address().port}`
}
const plain = await listen(createServer(handle))
const secure = await listen(createSecureServer({ key: readFileSync('key'), cert: readFileSync('chain') }, handle))
/** Node does not trust the CA of this mock. */
const pem = readFileSync('private.pem')
const untrusted = await listen(createSecureServer({ key: pem, cert: pem }, handle))
function tunnel({ url, headers }, socket) {
  requests.push({ operation: 'tunnel', url, headers })
  const fault = faults.tunnel?.shift()
  if (fault !== undefined) return fault(socket)
  socket.write('HTTP/1.1 200 OK\r\n\r\n')
  const port = Number((url === untrusted ? untrusted : secure).split(':')[1])
  pipeline(socket, connect(port, '127.0.0.1'), socket, () => undefined)
}
/** The proxies answer plain requests themselves, and tunnel only to the secure mocks. */
const proxy = await listen(createServer(handle).on('connect', tunnel))
const untrustedProxy = await listen(createSecureServer({ key: pem, cert: pem }, handle).on('connect', tunnel))

let regions = 0
beforeEach(() => {
  ;[requests, faults, stored, part, lifetimeMs] = [[], {}, DATA, undefined, 3_600_000]
  for (const name of Object.keys(process.env)) if (/^(AWS|COPPICE)_|_proxy$/i.test(name)) delete process.env[name]
  setEnv({
    ...WITHOUT_AWS,
    AWS_ENDPOINT_URL_S3: `http://${plain}`,
    AWS_ENDPOINT_URL_STS: `http://${plain}`,
    AWS_EC2_METADATA_SERVICE_ENDPOINT: `http://${plain}`,
    // A process keeps the credentials of a role for each region.
    AWS_REGION: `test-${++regions}`,
    AWS_ACCESS_KEY_ID: 'static',
    AWS_SECRET_ACCESS_KEY: 'secret',
  })
})

const setEnv = (variables) => Object.assign(process.env, variables)
const useRole = (variables) => setEnv({ AWS_ACCESS_KEY_ID: '', AWS_SECRET_ACCESS_KEY: '', ...variables })
const upload = (bytes) => targetAt(URL_OF_FILE).write(Readable.from([bytes]), new AbortController().signal)
const download = () => buffer(backupAt(URL_OF_FILE))
const list = async () => assert.deepEqual(await filesBelow('s3://bucket'), ['file'])
const received = (operation) => requests.filter((request) => request.operation === operation)
const cutAfter = (bytes, etag) => (response) =>
  response
    .writeHead(200, { etag, 'content-length': DATA.length })
    .write(DATA.subarray(0, bytes), () => response.destroy())

function useWebIdentity() {
  writeFileSync('identity', 'jwt')
  useRole({ AWS_WEB_IDENTITY_TOKEN_FILE: 'identity', AWS_ROLE_ARN: 'arn:aws:iam::1:role/backups' })
}

/** Credentials that are about to expire are replaced, others are kept until S3 refuses them. */
async function expectRenewal() {
  lifetimeMs = 60_000
  await list()
  const before = issued - 1
  lifetimeMs = 3_600_000
  await list()
  faults.list = [refuse(400, 'ExpiredToken')]
  await list()
  const used = received('list').map(({ headers }) => [
    /Credential=(\w+)/.exec(headers.authorization)[1],
    headers['x-amz-security-token'],
  ])
  assert.deepEqual(
    used,
    [1, 2, 2, 3].map((n) => [`key${before + n}`, `token${before + n}`]),
  )
}

test('an upload into a bucket with Object Lock survives each kind of transient error', async () => {
  faults = {
    start: [refuse(503, 'SlowDown'), refuse(409, 'OperationAborted')],
    part: [refuse(400, 'RequestTimeout'), reset],
    complete: [refuse(200, 'InternalError')],
  }
  await upload(Buffer.from('new'))
  assert.equal(String(stored), 'new')
  assert.deepEqual(Object.values(faults).flat(), [])
})

test('a response that ends without its result is repeated', async () => {
  const endAfter = (text) => (response) => response.end(`<?xml version="1.0"?>\n${text}`)
  faults = {
    start: [endAfter('<InitiateMultipartUploadResult><UploadId>')],
    complete: [endAfter('   '), endAfter('<Compl'), endAfter('<Error><Co')],
    list: [endAfter('<ListBucketResult><Contents>')],
  }
  await upload(Buffer.from('whole'))
  assert.equal(String(stored), 'whole')
  assert.deepEqual(await filesBelow('s3://bucket'), ['file'])
  assert.deepEqual(Object.values(faults).flat(), [])
})

test('a permanent error is not repeated', async () => {
  faults = {
    part: [refuse(403, 'AccessDenied')],
    list: [refuse(301, 'PermanentRedirect', { 'x-amz-bucket-region': 'far' })],
  }
  await assert.rejects(upload(DATA), { exitCode: 7 })
  assert.deepEqual(
    requests.map(({ operation }) => operation),
    ['start', 'part', 'abort'],
  )
  await assert.rejects(list(), /set AWS_REGION=far/)
})

test('an upload whose last response is lost succeeds only if the object has its content', async () => {
  faults.complete = [(response, perform) => (perform(), reset(response))]
  await upload(Buffer.from('first'))
  faults.complete = [refuse(404, 'NoSuchUpload')]
  await assert.rejects(upload(Buffer.from('other')), /NoSuchUpload/)
})

test('an upload that must be new keeps an existing object, and works on a server without conditional writes', async () => {
  const create = (text) =>
    targetAt(URL_OF_FILE, { mustBeNew: true }).write(Readable.from([Buffer.from(text)]), new AbortController().signal)
  await assert.rejects(create('other'), { exitCode: 4, message: /was not replaced/ })
  assert.deepEqual([stored, received('abort').length], [DATA, 1])
  stored = undefined
  await create('first')
  assert.equal(String(stored), 'first')
  stored = undefined
  faults.complete = [refuse(501, 'NotImplemented')]
  await create('second')
  assert.equal(String(stored), 'second')
})

test('an interrupted download continues, also if the server ignores the range', async () => {
  faults.get = [cutAfter(100_000, '"object"'), cutAfter(200_000, '"object"')]
  assert.ok((await download()).equals(DATA))
  assert.match(received('get').at(-1).headers.range, /^bytes=\d+-$/)
})

test('a download never joins parts of two objects', async () => {
  faults.get = [cutAfter(200_000, '"earlier"')]
  await assert.rejects(download(), /was replaced/)
})

test('a listing that is cut off is repeated, and another page is not an empty listing', async () => {
  faults.list = [cutAfter(10, '"page"')]
  await list()
  faults.list = [(response) => response.end('<html>Please sign in</html>')]
  await assert.rejects(list(), /not that of an S3 server/)
})

test("a request that is refused for its time is signed again with the server's time", async () => {
  faults.list = [refuse(403, 'RequestTimeTooSkewed', { date: 'Sat, 01 Jun 2002 12:00:00 GMT' })]
  await list()
  assert.match(received('list')[1].headers['x-amz-date'], /^20020601T12/)
})

test('a web identity supplies credentials and renews them', async () => {
  useWebIdentity()
  setEnv({ AWS_DEFAULTS_MODE: 'auto' })
  await expectRenewal()
  assert.match(String(received('sts')[0].body), /WebIdentityToken=jwt/)
  assert.deepEqual(received('metadata'), [])
})

test('a container role supplies credentials and renews them', async () => {
  useRole({ AWS_CONTAINER_CREDENTIALS_FULL_URI: `http://${plain}/container`, AWS_CONTAINER_AUTHORIZATION_TOKEN: 'pod' })
  await expectRenewal()
  assert.equal(received('container')[0].headers.authorization, 'pod')
})

/** The source that these further variables would select. Nothing is fetched, and the process keeps its environment. */
const sourceWith = async (variables) => sourceOf(await readAwsSettings({ ...process.env, ...variables }))
const INSTANCE_ROLE = { COPPICE_S3_INSTANCE_ROLE: 'true', AWS_EC2_METADATA_DISABLED: '' }

test('the instance role is the source only with the opt-in', async () => {
  useRole({})
  await assert.rejects(sourceWith({ AWS_EC2_METADATA_DISABLED: '' }), { exitCode: 2 })
  assert.equal((await sourceWith(INSTANCE_ROLE)).name, 'instance role')
  useWebIdentity()
  assert.equal((await sourceWith(INSTANCE_ROLE)).name, 'web identity')
})

test('the metadata service is not asked without the opt-in, nor after another source has failed', async () => {
  useRole({})
  await assert.rejects(list(), { exitCode: 2 })
  setEnv({ COPPICE_S3_INSTANCE_ROLE: 'true' })
  await assert.rejects(list(), { exitCode: 2 })
  useWebIdentity()
  faults.sts = [refuse(403, 'AccessDenied')]
  await assert.rejects(list(), { exitCode: 7, message: /credentials of the web identity/ })
  assert.deepEqual(received('metadata'), [])
})

test('requests to S3 and STS go through HTTPS_PROXY, with its password', async () => {
  useWebIdentity()
  const url = `https://${secure}`
  setEnv({ AWS_ENDPOINT_URL_S3: url, AWS_ENDPOINT_URL_STS: url, HTTPS_PROXY: `http://user:p%40ss@${proxy}` })
  await upload(DATA)
  assert.ok((await download()).equals(DATA))
  const operations = ['sts', 'start', 'part', 'complete', 'get'].flatMap((operation) => ['tunnel', operation])
  assert.deepEqual(
    requests.map(({ operation }) => operation),
    operations,
  )
  assert.equal(requests[0].url, secure)
  assert.equal(requests[0].headers['proxy-authorization'], `Basic ${btoa('user:p@ss')}`)
})

test('a plain endpoint uses HTTP_PROXY, unless NO_PROXY names it', async () => {
  setEnv({ http_proxy: proxy })
  await upload(DATA)
  assert.ok(stored.equals(DATA))
  assert.ok(requests.every(({ url }) => url.startsWith(`http://${plain}/bucket`)))
  setEnv({ NO_PROXY: '127.0.0.1' })
  await list()
  assert.match(requests.at(-1).url, /^\/bucket/)
})

test('a proxy that cannot be used is refused without showing its password', async () => {
  setEnv({ HTTP_PROXY: `socks5://user:hidden@${proxy}` })
  await assert.rejects(list(), {
    exitCode: 2,
    message: 'HTTP_PROXY must be a URL that starts with http:// or https://',
  })
})

const keysUsed = () => received('list').map(({ headers }) => /Credential=(\w+)/.exec(headers.authorization)[1])

test('a failed renewal leaves valid credentials in use, and is an error once S3 refuses them', async () => {
  useWebIdentity()
  lifetimeMs = 240_000
  faults.sts = [undefined, ...Array(9).fill(refuse(400, 'Failure'))]
  await Promise.all([list(), list()])
  while (received('sts').length < 2) await list()
  await upload(DATA)
  assert.equal(received('sts').length, 2)
  faults.list = Array(5).fill(refuse(400, 'ExpiredToken'))
  await assert.rejects(list(), { exitCode: 7, message: /ExpiredToken/ })
})

function useProfiles(config, credentials = '') {
  writeFileSync(`config${regions}`, config)
  writeFileSync(`credentials${regions}`, credentials)
  useRole({ AWS_CONFIG_FILE: `config${regions}`, AWS_SHARED_CREDENTIALS_FILE: `credentials${regions}` })
}
const keysOf = (name) => `[${name}]\r\n# comment\r\naws_access_key_id = ${name}\r\naws_secret_access_key=a=b\r\n`

test('a profile supplies keys and the region, unless the environment does', async () => {
  useProfiles('[profile work]\ns3 =\n  region = nested\nregion = of-work', keysOf('default') + keysOf('work'))
  await list()
  setEnv({ AWS_PROFILE: 'work', AWS_REGION: '' })
  await list()
  assert.match(requests[1].headers.authorization, /\/of-work\/s3\//)
  setEnv({ AWS_PROFILE: 'misspelt' })
  await assert.rejects(list(), { exitCode: 2, message: /misspelt/ })
  setEnv({ AWS_PROFILE: 'work', AWS_ACCESS_KEY_ID: 'static', AWS_SECRET_ACCESS_KEY: 'secret' })
  await list()
  assert.deepEqual(keysUsed(), ['default', 'work', 'static'])
})

test('a profile assumes a role with the keys that a program prints, and renews it', async () => {
  writeFileSync('printed', JSON.stringify({ Version: 1, AccessKeyId: 'printed', SecretAccessKey: 'secret' }))
  useProfiles(
    '[default]\nrole_arn = arn:aws:iam::1:role/backups\nsource_profile = base\n[profile base]\ncredential_process = cat printed',
  )
  await expectRenewal()
  assert.match(received('sts')[0].headers.authorization, /Credential=printed/)
})

test('AWS_CA_BUNDLE applies to S3 and STS, also through a proxy', async () => {
  setEnv({ AWS_ENDPOINT_URL_S3: `https://${untrusted}`, AWS_ENDPOINT_URL_STS: `https://${untrusted}` })
  await assert.rejects(list(), /set AWS_CA_BUNDLE/)
  useWebIdentity()
  setEnv({ AWS_CA_BUNDLE: 'private-ca' })
  await list()
  setEnv({ HTTPS_PROXY: proxy })
  faults.list = [refuse(400, 'ExpiredToken')]
  await list()
  assert.equal(requests.map(({ operation }) => operation).join(), 'sts,list,tunnel,list,tunnel,sts,tunnel,list')
})

test("AWS_CA_BUNDLE applies to a proxy's own certificate", async () => {
  setEnv({ AWS_ENDPOINT_URL_S3: `https://${untrusted}`, HTTPS_PROXY: `https://${untrustedProxy}` })
  await assert.rejects(list(), /through the proxy failed.*set AWS_CA_BUNDLE/)
  setEnv({ AWS_CA_BUNDLE: 'private-ca' })
  await list()
  assert.equal(requests.map(({ operation }) => operation).join(), 'tunnel,list')
})

test('AWS_CA_BUNDLE replaces the other CAs, and must hold a certificate', async () => {
  setEnv({ AWS_ENDPOINT_URL_S3: `https://${secure}`, AWS_CA_BUNDLE: 'private-ca' })
  await assert.rejects(list(), /set AWS_CA_BUNDLE/)
  for (const AWS_CA_BUNDLE of ['missing', 'key']) {
    setEnv({ AWS_CA_BUNDLE })
    await assert.rejects(list(), { exitCode: 2, message: /^AWS_CA_BUNDLE/ })
  }
})

test("NO_PROXY covers subdomains, and a variable in lower case wins, as in AWS's command line", () => {
  const isDirect = (NO_PROXY) => (setEnv({ NO_PROXY }), proxyFor(new URL('https://s3.corp.test:9000')) === undefined)
  setEnv({ HTTPS_PROXY: proxy })
  for (const list of ['*', 'corp.test', 'a, .CORP.test', '.s3.corp.test', 'corp.test:9000', '*.test'])
    assert.ok(isDirect(list), list)
  for (const list of ['', ',', 'orp.test', 's3', 'corp.test:443']) assert.ok(!isDirect(list), list)
  setEnv({ https_proxy: '' })
  assert.ok(isDirect(''))
})

test('a virtual-hosted address has the bucket in its host name, unless the endpoint is an IP address', async () => {
  useProfiles('[default]\ns3 =\n  addressing_style = virtual', keysOf('default'))
  await list()
  // The proxy answers for this name, so it is never resolved.
  const host = plain.replace('127.0.0.1', 'localhost')
  setEnv({ http_proxy: proxy, AWS_ENDPOINT_URL_S3: `http://${host}` })
  await list()
  await download()
  setEnv({ COPPICE_S3_ADDRESSING_STYLE: 'path' })
  await list()
  assert.deepEqual(
    requests.map(({ url }) => url.split('?')[0]),
    ['/bucket/', `http://bucket.${host}/`, `http://bucket.${host}/a%20b.backup`, `http://${host}/bucket/`],
  )
})

test('server-side encryption is requested, with signed headers, only at the start of an upload', async () => {
  const header = 'x-amz-server-side-encryption'
  setEnv({ COPPICE_S3_SSE_KMS_KEY_ID: 'alias/backups' })
  await upload(DATA)
  assert.deepEqual(
    requests.map(({ headers }) => headers[header]),
    ['aws:kms', undefined, undefined],
  )
  assert.equal(requests[0].headers[`${header}-aws-kms-key-id`], 'alias/backups')
  assert.ok(requests[0].headers.authorization.includes(`${header};${header}-aws-kms-key-id`))
  for (const COPPICE_S3_SSE of ['AES256', 'true']) {
    setEnv({ COPPICE_S3_SSE })
    await assert.rejects(list(), { exitCode: 2 })
  }
})

test("a proxy's refusal is not reported as that of S3, and its temporary failure is repeated", async () => {
  setEnv({ AWS_ENDPOINT_URL_S3: `https://${secure}`, HTTPS_PROXY: proxy })
  faults.tunnel = [403, 404, 407, 503].map((status) => (socket) => socket.end(`HTTP/1.1 ${status} No\r\n\r\n`))
  for (const status of [403, 404, 407])
    await assert.rejects(list(), { exitCode: 1, message: new RegExp(`the proxy answered with HTTP status ${status}`) })
  await list()
})

test("a proxy's password may have a percent sign, and its scheme capital letters", async () => {
  for (const url of [`http://${plain}`, `https://${secure}`]) {
    requests = []
    setEnv({ AWS_ENDPOINT_URL_S3: url, HTTP_PROXY: `http://a:5%x@${proxy}`, HTTPS_PROXY: `HTTP://a:5%x@${proxy}` })
    await list()
    assert.equal(requests[0].headers['proxy-authorization'], `Basic ${btoa('a:5%x')}`)
  }
})

test('the requested instance role outranks a profile that was not requested', async () => {
  useProfiles('', keysOf('default'))
  assert.equal((await sourceWith(INSTANCE_ROLE)).name, 'instance role')
  assert.equal((await sourceWith({ ...INSTANCE_ROLE, AWS_PROFILE: 'default' })).accessKeyId, 'default')
})

test('requests go on with valid credentials while their renewal gets no answer', async () => {
  useWebIdentity()
  lifetimeMs = 240_000
  const held = new Promise((resolve) => (faults.sts = [undefined, (...args) => resolve(args)]))
  await list()
  const before = issued
  await list()
  await list()
  assert.deepEqual(keysUsed(), Array(3).fill(`key${before}`))
  const [response, perform] = await held
  lifetimeMs = 3_600_000
  response.end(perform()[1])
  while (keysUsed().at(-1) === `key${before}`) await list()
})

test('a request that gives up on a silent proxy closes its connection', { timeout: 60_000 }, async () => {
  setEnv({ AWS_ENDPOINT_URL_S3: `https://${secure}`, HTTPS_PROXY: proxy })
  const stop = new AbortController()
  const writing = targetAt(URL_OF_FILE).write(Readable.from([DATA]), stop.signal)
  const socket = await new Promise((resolve) => (faults.tunnel = [resolve]))
  stop.abort(new Error('out of time'))
  await Promise.all([assert.rejects(writing, /out of time/), once(socket.resume(), 'end')])
  socket.destroy()
})

test('requests have no checksum or header that other servers than Amazon may refuse', async () => {
  setEnv({ AWS_USE_FIPS_ENDPOINT: 'true', AWS_USE_DUALSTACK_ENDPOINT: 'true' })
  await upload(randomBytes(3_000_000))
  await download()
  const names = requests.flatMap(({ headers }) => Object.keys(headers))
  assert.deepEqual(
    names.filter((name) => /checksum|trailer|expect|-encoding/.test(name)),
    [],
  )
})

test('a profile names the endpoint among its services, and a comment is no part of a value', async () => {
  const services = `[services own]\ns3 =\n  endpoint_url = http://${plain}`
  useProfiles(`[profile work]\nregion = north # since May\nservices = own\n${services}`, keysOf('work'))
  setEnv({ AWS_DEFAULT_PROFILE: 'work', AWS_REGION: '' })
  const { region, endpoint } = await readAwsSettings({ AWS_DEFAULT_PROFILE: 'work' })
  assert.deepEqual({ region, endpoint }, { region: 'north', endpoint: `http://${plain}` })
  await list()
  assert.match(requests[0].headers.authorization, /Credential=work\/\d+\/north\//)
})
