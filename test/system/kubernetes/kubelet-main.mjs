// Stands in for the kubelets of all namespaces: `node kubelet-main.mjs DIR`. DIR has the API server's `kubeconfig` and
// its certificate with the key. Every pod gets an address on the loopback interface.
//
// The rollout's pod runs its real command, with its service account. The servers of the other pods are imitated: the
// annotation `state`, or else the image's tag, names one of STATES. Each pod that ends adds a line to DIR/NAMESPACE.stops.
import { spawn } from 'node:child_process'
import { appendFileSync, copyFileSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { get } from 'node:http'
import { createServer, request } from 'node:https'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'

const STATES = {
  ready: { started: true, isReady: true, isServing: true },
  crashing: { started: false, isReady: false, isServing: false },
  unready: { started: true, isReady: false, isServing: false },
  // The servers work, and the second container is not ready.
  held: { started: true, isReady: false, isServing: true },
  // The node has failed, and Kubernetes has not noticed yet.
  silent: { started: true, isReady: true, isServing: false },
}
const POLL_MS = 250
const SETTLE_SECONDS = '1'

const [dir] = process.argv.slice(2)
const [cert, key] = ['apiserver.crt', 'apiserver.key'].map((name) => readFileSync(join(dir, name)))
const { clusters, users } = JSON.parse(readFileSync(join(dir, 'kubeconfig'), 'utf8'))
const apiServer = new URL(clusters[0].cluster.server)

function callApi(method, path, body) {
  const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json'
  const headers = { authorization: `Bearer ${users[0].user.token}`, 'content-type': type }
  return new Promise((resolve, reject) => {
    request(new URL(`/api/v1/${path}`, apiServer), { method, headers, ca: cert }, (reply) => resolve(json(reply)))
      .on('error', reject)
      .end(JSON.stringify(body))
  })
}

function imitateServers(ip) {
  let state = STATES.crashing
  const server = createServer({ cert, key }, (_, response) => response.writeHead(state.isServing ? 200 : 503).end())
  server.listen(7111, ip)
  return {
    isServing: () => state.isServing,
    probe: ({ metadata, spec }) =>
      (state = STATES[metadata.annotations.state ?? spec.containers[0].image.split(':')[1]] ?? STATES.ready),
    stop: () => server.close(),
  }
}

async function runRollout(ip, { metadata: { namespace, uid }, spec }) {
  const [{ command, env, image, readinessProbe }] = spec.containers
  if (image.endsWith(':missing')) return { probe: () => STATES.crashing, stop: () => undefined }
  const files = join(dir, uid)
  mkdirSync(files)
  const account = `namespaces/${namespace}/serviceaccounts/${spec.serviceAccountName}`
  const { token } = (await callApi('POST', `${account}/token`, { spec: {} })).status
  const { data } = await callApi('GET', `namespaces/${namespace}/configmaps/${spec.volumes[0].configMap.name}`)
  for (const [name, text] of Object.entries({ ...data, token, namespace })) writeFileSync(join(files, name), text)
  copyFileSync(join(dir, 'apiserver.crt'), join(files, 'ca.crt'))
  const child = spawn(process.execPath, [command[1].replace('/run/coppice', files)], {
    stdio: ['ignore', 'ignore', openSync(join(dir, `${namespace}.log`), 'a')],
    env: {
      ...Object.fromEntries(env.map(({ name, value = ip }) => [name, value])),
      KUBERNETES_SERVICE_HOST: apiServer.hostname,
      KUBERNETES_SERVICE_PORT: apiServer.port,
      SERVICE_ACCOUNT_DIR: files,
      SETTLE_SECONDS,
    },
  })
  const probe = () =>
    new Promise((resolve) => {
      const answered = (reply) => resolve(reply.resume().statusCode === 200 ? STATES.ready : STATES.unready)
      get({ host: ip, ...readinessProbe.httpGet }, answered).on('error', () => resolve(STATES.unready))
    })
  return { probe, stop: () => child.kill('SIGKILL') }
}

/** The pods by uid. */
const running = new Map()
let started = 0

async function start(pod) {
  const { name, namespace, uid } = pod.metadata
  const ip = `127.77.${Math.floor(started / 250)}.${(started++ % 250) + 1}`
  const isRollout = pod.spec.containers[0].name === 'rollout'
  running.set(uid, { name, namespace, ip, ...(isRollout ? await runRollout(ip, pod) : imitateServers(ip)) })
}

function stop(uid) {
  const pod = running.get(uid)
  running.delete(uid)
  pod.stop()
  if (pod.isServing === undefined) return
  const others = [...running.values()].filter((other) => other.namespace === pod.namespace && other.isServing?.())
  const line = `${pod.isServing() ? 'serving' : 'down'} ${pod.name} beside ${others.length}\n`
  appendFileSync(join(dir, `${pod.namespace}.stops`), line)
}

async function report(pod) {
  const own = running.get(pod.metadata.uid)
  const state = await own.probe(pod)
  if (state === own.reported) return
  const lastTransitionTime = new Date().toISOString().replace(/\.\d+/, '')
  const condition = (type) => ({ type, status: state.isReady ? 'True' : 'False', lastTransitionTime })
  const { name, image } = pod.spec.containers[0]
  const ready = state.isReady || state.isServing
  const status = {
    phase: 'Running',
    podIP: own.ip,
    conditions: [condition('Ready'), condition('ContainersReady')],
    containerStatuses: [{ name, image, imageID: '', restartCount: 0, started: state.started, ready }],
  }
  const path = `namespaces/${own.namespace}/pods/${own.name}/status`
  const answer = await callApi('PATCH', path, { metadata: { uid: pod.metadata.uid }, status })
  if (answer.kind === 'Pod') own.reported = state
}

process.on('exit', () => running.forEach((pod) => pod.stop())).on('SIGTERM', () => process.exit())
for (;;) {
  const pods = (await callApi('GET', 'pods')).items.filter(({ metadata }) => metadata.deletionTimestamp === undefined)
  for (const uid of running.keys()) if (!pods.some(({ metadata }) => metadata.uid === uid)) stop(uid)
  for (const pod of pods) await (running.has(pod.metadata.uid) ? report(pod) : start(pod))
  await sleep(POLL_MS)
}
