// Checks the guarantees that Kubernetes needs from its store, through the API server. Every check tolerates failovers.
import assert from 'node:assert/strict'
import { until } from '../../kit/index.mjs'
import { PATIENCE_MS } from '../../kit/servers.mjs'

const WATCH_TIMEOUT_MS = 120_000
const DEFAULT = '/api/v1/namespaces/default'
const MAPS = `${DEFAULT}/configmaps`

const configMap = (name, data, labels) => ({ metadata: { name, labels }, data })
const namesOf = (items) => items.map(({ metadata }) => metadata.name)

async function create(api, path, object) {
  const { status, body, repeated } = await api.call('POST', path, object)
  if (status === 409 && repeated) return (await api.call('GET', `${path}/${object.metadata.name}`)).body
  assert.equal(status, 201, JSON.stringify(body))
  return body
}

async function update(api, path, object) {
  const url = `${path}/${object.metadata.name}`
  const { status, body, repeated } = await api.call('PUT', url, object)
  if (status === 409 && repeated) return (await api.call('GET', url)).body
  assert.equal(status, 200, JSON.stringify(body))
  return body
}

async function remove(api, url) {
  const { status, repeated } = await api.call('DELETE', url)
  assert.ok(status === 200 || (status === 404 && repeated), `DELETE ${url}: ${status}`)
}

/** Yields the events after a resource version, and resumes when the API server ends the watch. */
async function* eventsAfter(api, path, resourceVersion, signal = AbortSignal.timeout(WATCH_TIMEOUT_MS)) {
  for (;;) {
    for await (const event of api.watch(`${path}&watch=true&resourceVersion=${resourceVersion}`, signal)) {
      assert.notEqual(event.type, 'ERROR', JSON.stringify(event.object))
      resourceVersion = event.object.metadata.resourceVersion
      yield event
    }
  }
}

/** Lists through a watch. Like `api.call`, it starts again if the API server reports that its store did not answer. */
async function streamedList(api, list) {
  const url = `${list}&watch=true&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true`
  const { objects, error } = await until(
    'a streamed list',
    async () => {
      const objects = []
      for await (const { type, object } of api.watch(url, AbortSignal.timeout(WATCH_TIMEOUT_MS))) {
        if (type === 'BOOKMARK') return { objects }
        if (type !== 'ERROR') objects.push(object)
        else if (object.code < 500 && object.code !== 429) return { error: object }
        else console.log(`a streamed list is repeated: ${object.message}`)
      }
    },
    PATIENCE_MS,
  )
  assert.equal(error, undefined)
  return objects
}

/** Each check gets the API and a name that no earlier run has used. */
export const KUBERNETES_CHECKS = {
  async 'create, update, delete, conflicts and their events'(api, name) {
    const { resourceVersion } = (await api.call('GET', `${MAPS}?limit=1`)).body.metadata
    const created = await create(api, MAPS, configMap(name, { n: '1' }))
    assert.equal((await api.call('POST', MAPS, configMap(name, {}))).status, 409)
    await update(api, MAPS, { ...created, data: { n: '2' } })
    assert.equal((await api.call('PUT', `${MAPS}/${name}`, { ...created, data: { n: '3' } })).status, 409)
    await remove(api, `${MAPS}/${name}`)
    assert.equal((await api.call('GET', `${MAPS}/${name}`)).status, 404)
    const seen = []
    for await (const { type, object } of eventsAfter(
      api,
      `${MAPS}?fieldSelector=metadata.name=${name}`,
      resourceVersion,
    ))
      if (seen.push(`${type} ${object.data.n}`) === 3) break
    assert.deepEqual(seen, ['ADDED 1', 'MODIFIED 2', 'DELETED 2'])
  },

  async 'paged and streamed lists'(api, name) {
    const names = Array.from({ length: 24 }, (_, i) => `${name}-${String(i).padStart(2, '0')}`)
    await Promise.all(names.map((each) => create(api, MAPS, configMap(each, {}, { check: name }))))
    const list = `${MAPS}?labelSelector=check=${name}`
    const streamed = await streamedList(api, list)
    assert.deepEqual(namesOf(streamed).sort(), names)
    const paged = []
    for (let next = '', last = names.length; next !== undefined;) {
      const { body } = await api.call('GET', `${list}&limit=5&continue=${next}`)
      paged.push(...body.items)
      next = body.metadata.continue
      // Later pages must still show the revision of the first.
      await remove(api, `${MAPS}/${names[--last]}`)
    }
    assert.deepEqual(namesOf(paged), names)
    await remove(api, list)
  },

  async 'an object of 1 MB'(api, name) {
    const data = { text: 'x'.repeat(1_000_000) }
    await update(api, MAPS, { ...(await create(api, MAPS, configMap(name, data))), data: { ...data, more: 'y' } })
    assert.deepEqual((await api.call('GET', `${MAPS}/${name}`)).body.data, { ...data, more: 'y' })
    await remove(api, `${MAPS}/${name}`)
  },

  async 'a custom resource'(api, name) {
    const definitions = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions'
    const group = `${name}.example.com`
    const schema = { openAPIV3Schema: { type: 'object', properties: { height: { type: 'integer' } } } }
    const versions = [{ name: 'v1', served: true, storage: true, schema }]
    const spec = { group, scope: 'Cluster', names: { plural: 'trees', kind: 'Tree' }, versions }
    await create(api, definitions, { metadata: { name: `trees.${group}` }, spec })
    const trees = `/apis/${group}/v1/trees`
    await until('the definition to be served', async () => (await api.call('GET', trees)).status === 200, PATIENCE_MS)
    await create(api, trees, { apiVersion: `${group}/v1`, kind: 'Tree', metadata: { name: 'hazel' }, height: 4 })
    assert.equal((await api.call('GET', trees)).body.items[0].height, 4)
    await remove(api, `${definitions}/trees.${group}`)
  },

  async 'a Deployment down to its Pods'(api, name) {
    const deployments = '/apis/apps/v1/namespaces/default/deployments'
    const labels = { check: name }
    const template = { metadata: { labels }, spec: { containers: [{ name: 'app', image: 'example.com/app' }] } }
    await create(api, deployments, {
      metadata: { name },
      spec: { replicas: 3, selector: { matchLabels: labels }, template },
    })
    const pods = async () => (await api.call('GET', `${DEFAULT}/pods?labelSelector=check=${name}`)).body.items.length
    await until('three Pods', async () => (await pods()) === 3, PATIENCE_MS)
    await remove(api, `${deployments}/${name}`)
    await until('the Pods to be collected', async () => (await pods()) === 0, PATIENCE_MS)
  },

  async 'event expiry and compaction'(api, name) {
    const events = `${DEFAULT}/events`
    const { metadata } = await create(api, events, { metadata: { name }, involvedObject: { namespace: 'default' } })
    const old = `${events}?resourceVersion=${metadata.resourceVersion}&resourceVersionMatch=Exact`
    assert.ok(namesOf((await api.call('GET', old)).body.items).includes(name))
    await until(
      'the event to expire',
      async () => (await api.call('GET', `${events}/${name}`)).status === 404,
      PATIENCE_MS,
    )
    await until('its revision to be compacted', async () => (await api.call('GET', old)).status === 410, PATIENCE_MS)
  },
}

/**
 * Counts up in one ConfigMap while `goesOn` holds. A watch must show every number once and in order, and a list
 * after each write must show that write. Returns the number of writes and the longest time that one took.
 */
export async function countUnderWatch(api, goesOn) {
  const selected = `${MAPS}?fieldSelector=metadata.name=counter`
  let object = await create(api, MAPS, configMap('counter', { n: '0' }))
  const done = new AbortController()
  let seen = 0
  const watch = async () => {
    for await (const event of eventsAfter(api, selected, object.metadata.resourceVersion, done.signal))
      assert.equal(Number(event.object.data.n), ++seen, 'the watch lost or repeated an event')
  }
  const write = async () => {
    let longestWriteMs = 0
    while (goesOn() && !done.signal.aborted) {
      const n = String(Number(object.data.n) + 1)
      const begun = performance.now()
      object = await update(api, MAPS, { ...object, data: { n } })
      longestWriteMs = Math.max(longestWriteMs, Math.round(performance.now() - begun))
      assert.equal((await api.call('GET', selected)).body.items[0].data.n, n, 'a list was stale')
    }
    await until('the watch to catch up', () => done.signal.aborted || seen === Number(object.data.n), PATIENCE_MS)
    return { writes: seen, longestWriteMs }
  }
  return Promise.race([watch(), write()]).finally(() => done.abort())
}

/** Creates events from many clients at once while `goesOn`. `onRefused` is called when the store has no space for one. */
export async function floodEvents(api, goesOn, onRefused) {
  const counts = { stored: 0, refused: 0 }
  const involvedObject = { kind: 'ConfigMap', namespace: 'default', name: 'counter' }
  const event = { metadata: { generateName: 'flood-' }, involvedObject, message: 'x'.repeat(1_000) }
  const create = async () => {
    while (goesOn()) {
      const { status, body } = await api.once('POST', `${DEFAULT}/events`, event)
      if (status === 201) counts.stored++
      else if (/database space exceeded/.test(body.message)) {
        counts.refused++
        onRefused()
      } else assert.ok(status >= 500 || status === 429, JSON.stringify(body))
    }
  }
  await Promise.all(Array.from({ length: 16 }, create))
  return counts
}
