// A real control plane for the tests of the Helm chart, on the fourth host of a network of namespaces.
import { spawn, type ChildProcess } from 'node:child_process'
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { endOf } from '../../kit/command.mjs'
import { until } from '../../kit/index.mjs'
import { Network } from '../support/network.ts'
import { findTool, TOOLS_PATH } from '../support/tools.ts'

export const CHART = fileURLToPath(new URL('../../../deploy/helm/coppice', import.meta.url))
export const PORT = 6443
export const SLOW_MS = 240_000
/** This gate changes the rolling update of StatefulSets, and the defaults of their fields. */
const FEATURE_GATES = '--feature-gates=MaxUnavailableStatefulSet=true'
const hasTools = ['helm', 'etcd', 'kube-apiserver', 'kube-controller-manager', 'kubectl'].every(
  (name) => findTool(name) !== undefined,
)
export const network = hasTools ? Network.create(4) : undefined
export const dir = mkdtempSync(join(tmpdir(), 'coppice-helm-'))
const env = {
  ...process.env,
  PATH: TOOLS_PATH,
  KUBECONFIG: join(dir, 'kubeconfig'),
  KUBECACHEDIR: join(dir, 'cache'),
  NO_PROXY: '*',
  no_proxy: '*',
}
const controlPlane: ChildProcess[] = []
let kubelet: ChildProcess | undefined

/** Runs a program on the host of the control plane, and returns its output. */
export async function run(command: readonly string[], stdin = ''): Promise<string> {
  const [program, ...args] = [...network!.on(4), ...command]
  const child = spawn(program!, args, { env })
  child.stdin.on('error', () => undefined).end(stdin)
  const { code, out, err } = await endOf(child)
  if (code !== 0) throw new Error(`${command.join(' ')}: ${out}${err}`)
  return out
}

function startProgram(command: readonly string[]): void {
  const [program, ...args] = [...network!.on(4), ...command]
  controlPlane.push(spawn(program!, args, { env, stdio: 'ignore' }))
}

export async function startControlPlane(): Promise<void> {
  const [address, token] = [network!.addressOf(4), randomUUID()]
  const key = generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ type: 'pkcs1', format: 'pem' })
  writeFileSync(join(dir, 'sa.key'), key)
  writeFileSync(join(dir, 'tokens.csv'), `${token},admin,1,system:masters\n`)
  const kubeconfig = {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [
      {
        name: 'test',
        cluster: { server: `https://${address}:${PORT}`, 'certificate-authority': join(dir, 'apiserver.crt') },
      },
    ],
    users: [{ name: 'admin', user: { token } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin' } }],
    'current-context': 'test',
  }
  writeFileSync(env.KUBECONFIG, JSON.stringify(kubeconfig), { mode: 0o600 })
  const apiServer = `kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address=${address} --secure-port=${PORT}
    --cert-dir=${dir} --service-cluster-ip-range=192.0.2.0/24 --token-auth-file=${dir}/tokens.csv --authorization-mode=RBAC
    --service-account-issuer=https://${address} --service-account-key-file=${dir}/sa.key --service-account-signing-key-file=${dir}/sa.key`
  startProgram(['etcd', '--data-dir', join(dir, 'etcd'), '--unsafe-no-fsync'])
  startProgram([...apiServer.split(/\s+/), FEATURE_GATES])
  await until('the API server', () => run(['kubectl', 'get', '--raw', '/readyz']), SLOW_MS)
}

/** Starts the controllers that create pods and maintain disruption budgets. */
export function startControllers(): void {
  startProgram([
    'kube-controller-manager',
    `--kubeconfig=${env.KUBECONFIG}`,
    `--flex-volume-plugin-dir=${join(dir, 'flex')}`,
    '--secure-port=0',
    '--leader-elect=false',
    '--controllers=statefulset,deployment,replicaset,disruption,serviceaccount,garbagecollector',
    FEATURE_GATES,
  ])
}

/** Starts the stand-in for the kubelets. */
export function startKubelet(): void {
  const main = fileURLToPath(new URL('kubelet-main.mjs', import.meta.url))
  const [program, ...args] = [...network!.on(4), process.execPath, main, dir]
  kubelet = spawn(program!, args, { stdio: ['ignore', 'ignore', 'inherit'] })
}

export function removeControlPlane(): void {
  // After this signal, it ends the programs that it has started.
  kubelet?.kill('SIGTERM')
  for (const child of controlPlane) child.kill('SIGKILL')
  network?.remove()
  rmSync(dir, { recursive: true, force: true, maxRetries: 5 })
}
