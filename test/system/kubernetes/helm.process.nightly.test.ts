// The Helm chart, against a real kube-apiserver. No kubelet runs, so support/pods.ts runs the pods' own commands in
// network namespaces. Needs helm, etcd, kube-apiserver and kubectl, and the right to create namespaces.
import { copyFileSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { THIS_RELEASE } from '@coppice/protocol'
import { afterAll, describe, expect, test } from 'vitest'
import { runCommand } from '../../kit/command.mjs'
import { until } from '../../kit/index.mjs'
import { Pod } from '../support/pods.ts'
import { commandsOf } from '../support/tarball.ts'
import { CHART, dir, network, PORT, removeControlPlane, run, SLOW_MS, startControlPlane } from './control-plane.ts'

const BACKUP_VOLUME = {
  extraVolumes: [{ name: 'backups', persistentVolumeClaim: { claimName: 'backups' } }],
  extraVolumeMounts: [{ name: 'backups', mountPath: '/run/backups' }],
}
let pods: Pod[] = []
let readinessPath = ''

afterAll(async () => {
  await Promise.all(pods.map((pod) => pod.stop('SIGINT')))
  removeControlPlane()
})

const kubectl = (...args: string[]): Promise<string> => run(['kubectl', '--namespace', 'shop', ...args])
const object = async (name: string) => JSON.parse(await kubectl('get', name, '-o', 'json'))

async function secret(name: string): Promise<Record<string, string>> {
  const { data = {} } = await object(`secret/db-coppice-${name}`)
  return Object.fromEntries(Object.entries<string>(data).map(([key, value]) => [key, atob(value)]))
}

/** Creates what the kubelet and cluster DNS would provide for the pods of the StatefulSet. */
async function preparePods(): Promise<void> {
  const { spec } = await object('statefulset/db-coppice')
  const names = [0, 1, 2].map((i) => `db-coppice-${i}`)
  const records = names.map(
    (name, i) => `${network!.addressOf(i + 1)} ${name}.${spec.serviceName}.shop.svc.cluster.local\n`,
  )
  writeFileSync(join(dir, 'hosts'), `127.0.0.1 localhost\n${records.join('')}`)
  for (const name of ['scripts', 'account', 'identity', 'backups']) mkdirSync(join(dir, name), { recursive: true })
  const { data } = await object('configmap/db-coppice-scripts')
  for (const [name, text] of Object.entries<string>(data)) writeFileSync(join(dir, 'scripts', name), text)
  writeFileSync(join(dir, 'account', 'token'), await kubectl('create', 'token', spec.template.spec.serviceAccountName))
  writeFileSync(join(dir, 'account', 'namespace'), 'shop')
  copyFileSync(join(dir, 'apiserver.crt'), join(dir, 'account', 'ca.crt'))
  const { containers } = spec.template.spec
  readinessPath = containers[0].readinessProbe.httpGet.path
  const apiServer = { host: network!.addressOf(4), port: PORT }
  pods = names.map(
    (name, i) =>
      new Pod({ name, ip: network!.addressOf(i + 1), containers, inNetwork: network!.on(i + 1), dir, apiServer }),
  )
}

/** Stops the pods, empties the volumes of those in `lost`, and prepares them again with these values. */
async function upgradeAfterLoss(lost: readonly number[], values: object): Promise<void> {
  await Promise.all(pods.map((pod) => pod.stop('SIGINT')))
  for (const i of lost) rmSync(pods[i]!.volume, { recursive: true })
  await run(['helm', 'upgrade', 'db', CHART, '--namespace', 'shop', '--values', '-'], JSON.stringify(values))
  await preparePods()
}

/** Waits until all pods pass their probes, and the cluster consists of exactly these servers. */
async function untilHealthy(servers: string | RegExp): Promise<void> {
  // Like the kubelet, the probe uses the pod's IP address and does not verify the CA. It also expects the Service's name.
  const probe = `require('https').get(process.argv[1], { rejectUnauthorized: false }, (r) =>
    process.exit(r.statusCode === 200 && r.socket.getPeerX509Certificate().checkHost('db-coppice.shop.svc') ? 0 : 1))`
  await until(
    `a cluster of ${servers}`,
    async () => {
      const { out, err } = await pods[1]!.exec('coppice', 'status', '--check', '-o', 'json')
      const { processes, members, problems } = JSON.parse(out)
      const ids = processes.map(({ id }: { id: string }) => id).join(' ')
      if (
        !(typeof servers === 'string' ? ids === servers : servers.test(ids)) ||
        members.length !== 3 ||
        problems.length > 0
      )
        throw new Error(`${out}${err}${pods.map(({ log }) => log.slice(-1_500)).join('\n\n')}`)
      for (const i of [1, 2, 3])
        await run([process.execPath, '-e', probe, `https://${network!.addressOf(i)}:7111${readinessPath}`])
      // "kubectl port-forward" connects to the loopback interface of the pod.
      return (await pods[1]!.exec(process.execPath, '-e', probe, 'https://127.0.0.1:7111/livez')).code === 0
    },
    SLOW_MS,
  )
}

/** Runs a command as an application does, with only the variables of the Secret. */
async function asApplication(...args: string[]): Promise<string> {
  const variables = Object.entries(await secret('app')).map(([name, value]) => `${name}=${value}`)
  const { code, out } = await pods[2]!.exec(
    'env',
    '-u',
    'COPPICE_DATA',
    ...variables,
    'coppice',
    ...args,
    '--timeout',
    '60s',
  )
  return code === 0 ? out : `exit code ${code}`
}

describe.skipIf(network === undefined)('chart', { timeout: 2 * SLOW_MS }, () => {
  test('the API server accepts the chart under the restricted Pod Security Standard', async () => {
    await run(['helm', 'lint', '--strict', CHART])
    await startControlPlane()
    await kubectl('create', 'namespace', 'shop')
    await kubectl('label', 'namespace', 'shop', 'pod-security.kubernetes.io/enforce=restricted')
    await run(['helm', 'install', 'db', CHART, '--namespace', 'shop'])
    const { metadata, spec } = (await object('statefulset/db-coppice')).spec.template
    const volumes = [...spec.volumes, { name: 'data', persistentVolumeClaim: { claimName: 'data-db-coppice-0' } }]
    const pod = {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { ...metadata, name: 'db-coppice-0' },
      spec: { ...spec, volumes },
    }
    await run(['kubectl', 'create', '--namespace', 'shop', '--dry-run=server', '-f', '-'], JSON.stringify(pod))
    const rollout = (await object('deployment/db-coppice-rollout')).spec.template
    const rolloutPod = { ...pod, metadata: { ...rollout.metadata, name: 'rollout' }, spec: rollout.spec }
    await run(['kubectl', 'create', '--namespace', 'shop', '--dry-run=server', '-f', '-'], JSON.stringify(rolloutPod))
    const budget = (await object('poddisruptionbudget/db-coppice')).spec
    expect(budget.maxUnavailable).toBe(1)
    expect(metadata.labels).toMatchObject(budget.selector.matchLabels)
    expect(rollout.metadata.labels).not.toMatchObject(budget.selector.matchLabels)
    expect(spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].labelSelector).toEqual(
      budget.selector,
    )
  })

  test("the guide's upgrade moves to the chart's image with a hold, and a rollback undoes both", async () => {
    const helm = (...args: string[]) => run(['helm', ...args, '--namespace', 'upgraded'])
    const pods = () => run(['kubectl', 'get', 'statefulset/db-coppice', '--namespace', 'upgraded', '-o', 'json'])
    await helm('install', 'db', CHART, '--create-namespace', '--set', 'image.tag=former')
    const [upgrade] = commandsOf('docs/operating/containers.md', 'holdVersion').split('\n')
    await helm(...upgrade!.replace('deploy/helm/coppice', CHART).split(' ').slice(1))
    expect(await pods()).toContain(`"coppice:${THIS_RELEASE}"`)
    expect(await pods()).toContain('COPPICE_HOLD_VERSION')
    await helm('upgrade', 'db', CHART, '--reset-then-reuse-values', '--set', 'settings.holdVersion=null')
    expect(await pods()).not.toContain('COPPICE_HOLD_VERSION')
    await helm('rollback', 'db', '1')
    expect(await pods()).toContain('"coppice:former"')
    expect(await pods()).not.toContain('COPPICE_HOLD_VERSION')
  })

  test('the values set server settings, labels, a priority class and security contexts', async () => {
    const render = (values: object): Promise<string> =>
      run(
        ['helm', 'template', 'other', CHART, '--show-only', 'templates/statefulset.yaml', '--values', '-'],
        JSON.stringify(values),
      )
    const manifest = await render({
      settings: { allowOrigin: ['https://a.test', 'https://b.test'], history: 2 ** 30, adoptGroups: false },
      podLabels: { tier: 1 },
      priorityClassName: 'high',
      podSecurityContext: { runAsUser: null, fsGroup: 0 },
      securityContext: { readOnlyRootFilesystem: false },
    })
    const created = await run(['kubectl', 'create', '--dry-run=server', '-o', 'json', '-f', '-'], manifest)
    const { metadata, spec } = JSON.parse(created).spec.template
    expect(metadata.labels).toMatchObject({ tier: '1', 'app.kubernetes.io/name': 'coppice' })
    expect(spec).toMatchObject({ priorityClassName: 'high', securityContext: { fsGroup: 0, runAsNonRoot: true } })
    expect(spec.securityContext).not.toHaveProperty('runAsUser')
    for (const { securityContext } of spec.containers)
      expect(securityContext).toMatchObject({ readOnlyRootFilesystem: false, allowPrivilegeEscalation: false })
    expect(spec.containers[0].env).toEqual(
      expect.arrayContaining([
        { name: 'COPPICE_ALLOW_ORIGIN', value: 'https://a.test,https://b.test' },
        { name: 'COPPICE_HISTORY', value: '1073741824' },
        { name: 'COPPICE_ADOPT_GROUPS', value: 'false' },
      ]),
    )
    await expect(render({ settings: { allowOrigins: 'https://a.test' } })).rejects.toThrow('allowOrigins')
    await expect(render({ size: 4, replicas: 4 })).rejects.toThrow('size')
    await expect(render({ size: 5 })).rejects.toThrow('replicas must be at least the size')
    await expect(render({ podLabels: { 'app.kubernetes.io/name': 'db' } })).rejects.toThrow('podLabels cannot set')
  })

  test('the pods form a cluster, and publish credentials without logging them', async () => {
    await preparePods()
    for (const pod of pods) pod.start()
    await untilHealthy('c1 c2 c3 r1 r2 r3')
    await until('the Secrets', async () => (await secret('metrics'))['token'], SLOW_MS)
    expect(await asApplication('kv', 'put', 'greeting', 'hello')).toContain('version')
    expect(await asApplication('token', 'ls')).toBe('exit code 7')
    expect(pods.map(({ log }) => log).join()).not.toMatch(/cop_\w|#join-/)
  })

  test('an upgrade keeps the Secrets, and a restarted pod rejoins', async () => {
    const before = await secret('app')
    const values = ['antiAffinity=preferred', 'env[0].name=COPPICE_ZONE', 'env[0].value=east'].flatMap((value) => [
      '--set',
      value,
    ])
    await run(['helm', 'upgrade', 'db', CHART, '--namespace', 'shop', ...values])
    await pods[2]!.stop()
    pods[2]!.start()
    await untilHealthy('c1 c2 c3 r1 r2 r3')
    expect(await secret('app')).toEqual(before)
  })

  test('the first pod joins the same cluster after the loss of its volume, and its former servers are removed', async () => {
    await pods[0]!.stop()
    rmSync(pods[0]!.volume, { recursive: true })
    pods[0]!.start()
    await untilHealthy('c2 c3 c4 r2 r3 r4')
    expect(await asApplication('kv', 'get', 'greeting')).toBe('hello')
  })

  test('the first pod creates no second cluster beside running pods, even if the join Secret is empty', async () => {
    const { data } = await object('secret/db-coppice-join')
    await pods[0]!.stop()
    await kubectl('patch', 'secret/db-coppice-join', '-p', JSON.stringify({ data: { line: null } }))
    renameSync(pods[0]!.volume, `${pods[0]!.volume}.kept`)
    pods[0]!.start()
    await until('the refusal', () => pods[0]!.log.includes('runs a cluster, and has not yet published'), SLOW_MS)
    await pods[0]!.stop()
    rmSync(pods[0]!.volume, { recursive: true })
    renameSync(`${pods[0]!.volume}.kept`, pods[0]!.volume)
    await kubectl('patch', 'secret/db-coppice-join', '-p', JSON.stringify({ data }))
    pods[0]!.start()
    await untilHealthy('c2 c3 c4 r2 r3 r4')
  })

  test('the value size shrinks the cluster and grows it again', async () => {
    for (const size of [1, 3]) {
      await upgradeAfterLoss([], { size })
      for (const pod of pods) pod.start()
      const isSized = async (): Promise<boolean> => {
        const { voters, groups } = JSON.parse((await pods[1]!.exec('coppice', 'size', '-o', 'json')).out)
        return voters.length === size && groups[0].members.length === size
      }
      await until(`the size ${size}`, isSized, SLOW_MS)
    }
    await untilHealthy('c2 c3 c4 r2 r3 r4')
    expect(await asApplication('kv', 'get', 'greeting')).toBe('hello')
  })

  test('a pod recovers the cluster through values, once', async () => {
    await upgradeAfterLoss([0, 2], { recover: { pod: 'db-coppice-1' }, ...BACKUP_VOLUME })
    for (const pod of pods) pod.start()
    await untilHealthy(/^(c\d ){3}r\d( r\d){2}$/)
    expect(await asApplication('kv', 'get', 'greeting')).toBe('hello')
    await pods[1]!.stop()
    pods[1]!.start()
    await untilHealthy(/^(c\d ){3}r\d( r\d){2}$/)
    expect(pods[1]!.log.match(/Recovered as cluster/g)).toHaveLength(1)
  })

  test('the first pod restores an encrypted backup from an extra volume through values', async () => {
    const { out } = await runCommand(['backup', 'keygen', join(dir, 'identity', 'backup.key')])
    const from = '/run/backups/monday (1).backup'
    expect(await pods[1]!.exec('coppice', 'backup', from, '--encrypt-to', out.trim())).toMatchObject({ code: 0 })
    await upgradeAfterLoss([0, 1, 2], { restore: { from, identitySecret: 'backup-key' }, ...BACKUP_VOLUME })
    // The Secrets hold the token of an empty cluster that ran in the meantime.
    await kubectl('patch', 'secret/db-coppice-join', '-p', '{"stringData":{"tokensOf":"empty"}}')
    await kubectl('patch', 'secret/db-coppice-app', '-p', '{"stringData":{"COPPICE_TOKEN":"stale"}}')
    for (const pod of pods) pod.start()
    await untilHealthy(/^c1( c\d){2} r1( r\d){2}$/)
    await until('the new tokens', async () => (await secret('join'))['tokensOf'] !== 'empty', SLOW_MS)
    expect(await asApplication('kv', 'get', 'greeting')).toBe('hello')
    expect(pods.map(({ log }) => log).join()).not.toMatch(/cop_\w|#join-/)
  })
})
