// The requests that the dashboard's key browser and its view of queues make, without a browser.
import { connect } from '@coppice/vkv'
import { expect, onTestFinished, test } from 'vitest'
import { Host } from '../../kit/host.ts'

const hex = (text: string): string => Buffer.from(text).toString('hex')

test('the routes of the key browser list, read, edit, restore and delete a key, and those of the queues show and change jobs', async () => {
  const dev = Host.dev()
  onTestFinished(() => dev.remove())
  await dev.start(['--config-servers', '1', '--replicas', '1', '--spares', '0'])
  const db = await connect(dev.url, { timeout: '60s' })
  onTestFinished(() => db.close())
  const keys = `http://${dev.clusterJson.configServers[0]!.address}/page/keys`
  const ask = async (query: string, key: string) =>
    (await fetch(`${keys}?query=${query}&key=${hex(key)}&start=`)).json()
  const change = async (action: object) => {
    const body = JSON.stringify({ key: hex('app/a'), ifVersion: (await db.kv.getEntry('app/a'))!.version, ...action })
    const { status } = await fetch(`${keys}/change`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body,
    })
    return [status, await db.kv.get('app/a')]
  }

  await db.kv.put('app/b/c', '')
  const { version } = await db.kv.put('app/a', 'first')
  await expect
    .poll(() => ask('list', 'app/'))
    .toEqual({
      entries: [
        { key: hex('app/a'), isFolder: false },
        { key: hex('app/b/'), isFolder: true },
      ],
    })
  expect((await fetch(new URL('work', keys))).status).toBe(204)
  const events = async () => {
    const answer = await (await fetch(`http://${dev.clusterJson.replicas[0]!.address}/events`)).text()
    return answer.match(/"name":"(linkRefused|version\w+|warning|error)"/g)
  }
  const before = await events()
  expect(await ask('value', 'app/a')).toEqual({ version, value: hex('first'), size: 5 })
  expect(await change({ action: 'put', value: hex('second') })).toEqual([200, 'second'])
  expect(await change({ action: 'put', value: hex('stale'), ifVersion: version })).toEqual([409, 'second'])
  expect(await change({ action: 'restore', version })).toEqual([200, 'first'])
  expect(await change({ action: 'delete' })).toEqual([200, undefined])
  expect(await events()).toEqual(before)

  const session = await db.session({ name: 'web', ttl: '5m' })
  await db.kv.put('app/a', '', { session })
  expect(await change({ action: 'put', value: hex('edited') })).toEqual([200, 'edited'])
  expect(await ask('head', 'app/a')).toMatchObject({ session: { id: session.id, name: 'web', ttlMs: 300_000 } })
  expect(await ask('head', 'app/b/c')).toMatchObject({ session: null })
  for (const [path, body] of [
    ['lease/grant', { ID: 255, TTL: 600 }],
    ['kv/put', { key: btoa('leased'), lease: 255 }],
  ] as const)
    await fetch(`http://${dev.clusterJson.replicas[0]!.address}/v3/${path}`, {
      method: 'POST',
      body: JSON.stringify(body),
    })
  expect(await ask('head', 'leased')).toMatchObject({ session: { lease: '00000000000000ff', ttlMs: 600_000 } })

  await db.quotas.set('app/b/', 4_096)
  expect((await ask('list', 'app/b/')) as object).toMatchObject({
    quotas: [{ prefix: hex('app/b/'), limit: 4_096, used: 107 }],
  })
  expect(await ask('list', 'app/')).not.toHaveProperty('quotas')
  await db.quotas.set('app/b/', 100)
  expect((await ask('list', 'app/')) as object).toMatchObject({ quotas: [{ prefix: hex('app/b/'), limit: 100 }] })

  // A member that was passed over may execute its copy of a request later.
  const body = JSON.stringify({ action: 'put', key: hex('once'), ifVersion: 0, value: '', requestId: 'a' })
  const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body }
  const create = async () => (await fetch(`http://${dev.clusterJson.replicas[0]!.address}/keys/change`, init)).text()
  const saved = await create()
  expect(saved).toContain('Saved as version')
  await db.kv.delete('once')
  expect([await create(), await db.kv.has('once')]).toEqual([saved, false])

  const queues = new URL('queues', keys).href
  const read = async (path: string) => (await fetch(queues + path)).json()
  const changeMail = async (action: object) => {
    const answer = await fetch(`${queues}/change`, { ...init, body: JSON.stringify({ queue: 'mail', ...action }) })
    return [answer.status, (await answer.text()).trim()]
  }
  for (const id of ['a', 'b', 'c']) await db.queue('mail').enqueue({ id }, { id, delay: '1h' })
  expect(await changeMail({ action: 'pause' })).toEqual([200, expect.stringContaining('Paused')])
  expect(await read('')).toMatchObject({ entries: [{ name: 'mail', delayed: 3, workers: 0, isPaused: true }] })
  expect(await read('/jobs?queue=mail&state=delayed')).toMatchObject({ more: false, entries: { length: 3 } })
  expect(await read('/jobs?queue=mail&id=a')).toMatchObject({ state: 'delayed', data: '{"id":"a"}', isWhole: true })
  expect([await read('?queue=mai'), await read('/jobs?queue=mail&id=z')]).toEqual([null, null])
  expect(await changeMail({ action: 'cancel', state: 'dead', id: 'a' })).toEqual([409, expect.any(String)])
  expect(await changeMail({ action: 'cancel', state: 'delayed', id: 'a' })).toEqual([200, 'Cancelled.'])
  const all = { action: 'cancel', state: 'delayed' }
  expect(await changeMail({ ...all, olderThanMs: 600_000 })).toEqual([200, '{"changed":0,"more":false}'])
  for (const bad of [{}, all, { ...all, id: 7 }, { ...all, id: '' }, { action: 'retry', state: 'delayed', id: 'b' }])
    expect((await changeMail(bad))[0], JSON.stringify(bad)).toBe(400)
  expect(await changeMail({ ...all, olderThanMs: 0 })).toEqual([200, '{"changed":2,"more":false}'])
  for (const path of [
    'queues?cursor=x',
    'queues?queue=%00',
    'queues/jobs?queue=mail',
    'locks?cursor=-1',
    'locks?list=waiters',
  ])
    expect((await fetch(new URL(path, keys))).status, path).toBe(400)
})
