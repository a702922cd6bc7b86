// Calls the Kubernetes API with the pod's service account, and reads and writes the release's Secrets.
import { readFileSync } from 'node:fs'
import { request } from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'

const { KUBERNETES_SERVICE_HOST, KUBERNETES_SERVICE_PORT, SECRET_PREFIX, SERVICE_ACCOUNT_DIR } = process.env
const TIMEOUT_MS = 10_000

/** The kubelet replaces the token regularly, so the files are read for every request. */
const accountFile = (name) => readFileSync(join(SERVICE_ACCOUNT_DIR, name), 'utf8').trim()

/** `object` is a path in the pod's namespace, such as `pods/NAME`. The error for a refusal has the HTTP `status`. */
export async function callApi(method, object, body) {
  const group = object.startsWith('statefulsets/') ? 'apis/apps/v1' : 'api/v1'
  const json = JSON.stringify(body) ?? ''
  const options = {
    method,
    host: KUBERNETES_SERVICE_HOST,
    port: KUBERNETES_SERVICE_PORT,
    path: `/${group}/namespaces/${accountFile('namespace')}/${object}`,
    ca: accountFile('ca.crt'),
    headers: {
      authorization: `Bearer ${accountFile('token')}`,
      'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
      // Without this header, the server would not read the body of a DELETE.
      'content-length': Buffer.byteLength(json),
    },
    signal: AbortSignal.timeout(TIMEOUT_MS),
  }
  const response = await new Promise((resolve, reject) => {
    request(options, resolve).on('error', reject).end(json)
  })
  const answer = JSON.parse(await text(response))
  const { statusCode: status } = response
  if (status >= 300) throw Object.assign(new Error(`${object}: ${answer.message}`), { status })
  return answer
}

/** The Secret's values as strings. */
export async function readSecret(name) {
  const { data = {} } = await callApi('GET', `secrets/${SECRET_PREFIX}-${name}`)
  return Object.fromEntries(Object.entries(data).map(([key, value]) => [key, Buffer.from(value, 'base64').toString()]))
}

/** Sets these values, and keeps the others. */
export async function updateSecret(name, values) {
  const data = Object.entries(values).map(([key, value]) => [key, Buffer.from(value).toString('base64')])
  await callApi('PATCH', `secrets/${SECRET_PREFIX}-${name}`, { data: Object.fromEntries(data) })
}
