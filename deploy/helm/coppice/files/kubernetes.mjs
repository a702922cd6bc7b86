// Reads and writes the release's Secrets through the Kubernetes API, with the pod's service account.
import { readFileSync } from 'node:fs'
import { request } from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'

const { KUBERNETES_SERVICE_HOST, KUBERNETES_SERVICE_PORT, SECRET_PREFIX, SERVICE_ACCOUNT_DIR } = process.env
const TIMEOUT_MS = 10_000

/** The kubelet replaces the token regularly, so the files are read for every request. */
const accountFile = (name) => readFileSync(join(SERVICE_ACCOUNT_DIR, name), 'utf8').trim()

async function callApi(method, name, body) {
  const options = {
    method,
    host: KUBERNETES_SERVICE_HOST,
    port: KUBERNETES_SERVICE_PORT,
    path: `/api/v1/namespaces/${accountFile('namespace')}/secrets/${SECRET_PREFIX}-${name}`,
    ca: accountFile('ca.crt'),
    headers: { authorization: `Bearer ${accountFile('token')}`, 'content-type': 'application/merge-patch+json' },
    signal: AbortSignal.timeout(TIMEOUT_MS),
  }
  const response = await new Promise((resolve, reject) => {
    request(options, resolve).on('error', reject).end(JSON.stringify(body))
  })
  const answer = JSON.parse(await text(response))
  if (response.statusCode !== 200) throw new Error(`Secret ${SECRET_PREFIX}-${name}: ${answer.message}`)
  return answer
}

/** The Secret's values as strings. */
export async function readSecret(name) {
  const { data = {} } = await callApi('GET', name)
  return Object.fromEntries(Object.entries(data).map(([key, value]) => [key, Buffer.from(value, 'base64').toString()]))
}

/** Sets these values, and keeps the others. */
export async function updateSecret(name, values) {
  const data = Object.entries(values).map(([key, value]) => [key, Buffer.from(value).toString('base64')])
  await callApi('PATCH', name, { data: Object.fromEntries(data) })
}
