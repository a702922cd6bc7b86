// Checks with etcd's own command-line client, which is built on its Go library.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { until } from '../../kit/index.mjs'
import { run, stop } from '../../kit/servers.mjs'

/** Returns a function that runs etcdctl. Its `start` runs it in the background and collects its output. */
export function etcdctlAt(addresses, ...flags) {
  const common = [`--endpoints=${addresses.join()}`, '--command-timeout=60s', '--dial-timeout=60s', ...flags]
  const env = { PATH: process.env.PATH, ETCDCTL_API: '3' }
  const etcdctl = (args, input) => run('etcdctl', [...common, ...args], { env, input })
  const start = (args) => {
    const child = spawn('etcdctl', [...common, ...args], { env, stdio: ['ignore', 'pipe', 'pipe'] })
    const running = { output: '', errors: '', hasExited: false, stop: (signal = 'SIGINT') => stop(child, signal) }
    child.stdout.on('data', (chunk) => (running.output += chunk))
    child.stderr.on('data', (chunk) => (running.errors += chunk))
    child.on('close', () => (running.hasExited = true))
    return running
  }
  return Object.assign(etcdctl, { start })
}

export const ETCDCTL_CHECKS = {
  async 'put, get and del'(etcdctl) {
    for (const key of ['kv/b', 'kv/a', 'kv/b']) assert.equal(await etcdctl(['put', key, `of ${key}`]), 'OK\n')
    assert.equal(await etcdctl(['get', '--prefix', 'kv/']), 'kv/a\nof kv/a\nkv/b\nof kv/b\n')
    assert.equal(JSON.parse(await etcdctl(['get', 'kv/b', '-w', 'json'])).kvs[0].version, 2)
    assert.equal(await etcdctl(['del', '--prefix', 'kv/']), '2\n')
  },

  async txn(etcdctl) {
    const script = 'create("txn") = "0"\n\nput txn first\n\nget txn\n\n'
    assert.equal(await etcdctl(['txn'], script), 'SUCCESS\n\nOK\n')
    assert.equal(await etcdctl(['txn'], script), 'FAILURE\n\ntxn\nfirst\n')
  },

  async 'watch and compaction'(etcdctl) {
    const { revision } = JSON.parse(await etcdctl(['put', 'watch/a', '1', '-w', 'json'])).header
    const watch = etcdctl.start(['watch', '--prefix', 'watch/', '--prev-kv', `--rev=${revision}`])
    try {
      await etcdctl(['del', 'watch/a'])
      await until('the events', () => watch.output === 'PUT\nwatch/a\n1\nDELETE\nwatch/a\n1\nwatch/a\n\n')
    } finally {
      await watch.stop()
    }
    await etcdctl(['compaction', String(revision + 1)])
    await assert.rejects(etcdctl(['get', 'watch/a', `--rev=${revision}`]), /required revision has been compacted/)
  },

  async lease(etcdctl) {
    const [, id] = /lease (\w+) granted/.exec(await etcdctl(['lease', 'grant', '600']))
    await etcdctl(['put', 'leased', 'v', `--lease=${id}`])
    assert.match(await etcdctl(['lease', 'keep-alive', '--once', id]), /keepalived with TTL\(600\)/)
    assert.match(await etcdctl(['lease', 'timetolive', '--keys', id]), /attached keys\(\[leased\]\)/)
    assert.match(await etcdctl(['lease', 'list']), new RegExp(id))
    await etcdctl(['lease', 'revoke', id])
    assert.equal(await etcdctl(['get', 'leased']), '')
  },

  async 'lock and elect'(etcdctl) {
    for (const command of [
      ['lock', 'mutex', '--ttl=600'],
      ['elect', 'office', 'me'],
    ]) {
      const first = etcdctl.start(command)
      let second
      try {
        await until('the first to win', () => first.output !== '')
        second = etcdctl.start(command)
        const count = async () => JSON.parse(await etcdctl(['get', '--prefix', `${command[1]}/`, '-w', 'json'])).count
        await until('the second to queue', async () => (await count()) === 2)
        assert.equal(second.output, '')
        await first.stop()
        await until('the second to win', () => second.output !== '')
      } finally {
        await Promise.all([first.stop(), second?.stop()])
      }
    }
  },

  async 'endpoint status, health and hashkv'(etcdctl) {
    const statuses = JSON.parse(await etcdctl(['endpoint', 'status', '-w', 'json'])).map(({ Status }) => Status)
    assert.equal(statuses.filter(({ header, leader }) => header.member_id === leader).length, 1)
    const healths = JSON.parse(await etcdctl(['endpoint', 'health', '-w', 'json']))
    assert.deepEqual(
      healths.map(({ health }) => health),
      statuses.map(() => true),
    )
    const hashes = JSON.parse(
      await etcdctl(['endpoint', 'hashkv', `--rev=${statuses[0].header.revision}`, '-w', 'json']),
    )
    assert.equal(new Set(hashes.map(({ HashKV }) => HashKV.hash)).size, 1)
  },

  async 'member list, alarm list and defrag'(etcdctl) {
    assert.equal(JSON.parse(await etcdctl(['member', 'list', '-w', 'json'])).members.length, 3)
    assert.equal(await etcdctl(['alarm', 'list']), '')
    assert.match(await etcdctl(['defrag']), /Finished defragmenting/)
    await assert.rejects(etcdctl(['user', 'list']), /coppice secure/)
  },
}
