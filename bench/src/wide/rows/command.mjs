// The coppice command, beside etcdctl. That has no import or export of files, so those peers are short scripts on the SDK.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { atEndOfRow, coppice, db, etcdctl, freshName, settings } from '../context.mjs'
import { largeKeyOf, largeStore, writeLargeStore } from './data.mjs'
import { onCoppice, onEtcd } from './peers.mjs'
import { programOf } from './program.mjs'

const besideEtcdctl = (name, ourArgs, theirArgs) => ({
  name,
  async ours() {
    await largeStore.coppice()
    return () => coppice(...ourArgs)
  },
  peer: onEtcd('etcdctl', async () => {
    await largeStore.etcd()
    return () => etcdctl(...theirArgs)
  }),
})

const scriptOf = (code) =>
  programOf(`
    import fs from 'node:fs'
    import { dirname } from 'node:path'
    import { connect } from 'coppice'
    const [dir, prefix] = process.argv.slice(2)
    const db = await connect('${settings.url}', { timeout: '60s' })
    ${code}
    await db.close()`)

/** Returns the path of a folder that does not exist yet. It is in memory, so that the file system matters little. */
function newTree() {
  const parent = mkdtempSync('/dev/shm/coppice-bench-')
  atEndOfRow(() => rmSync(parent, { recursive: true }))
  return join(parent, 'tree')
}

const exportTo = (dir) => coppice('kv', 'export', dir, '--prefix', 'big/')

async function exporting(run) {
  await largeStore.coppice()
  const dir = newTree()
  return Object.assign(() => run(dir), { reset: () => rmSync(dir, { recursive: true, force: true }) })
}

async function importing(run) {
  const [kv, dir, prefix] = [await largeStore.coppice(), newTree(), freshName()]
  await exportTo(dir)
  return Object.assign(() => run(dir, prefix), { reset: () => kv.deleteRange({ prefix }) })
}

export const command = [
  besideEtcdctl('kv get', ['kv', 'get', largeKeyOf(0)], ['get', largeKeyOf(0)]),
  besideEtcdctl('status', ['status'], ['endpoint', 'status', '--cluster']),
  besideEtcdctl('lock NAME -- true', ['lock', 'job', '--', 'true'], ['lock', 'job', 'true']),
  {
    ...besideEtcdctl(
      'kv get --prefix of the large store',
      ['kv', 'get', '--prefix', 'big/'],
      ['get', '--prefix', 'big/'],
    ),
    isLong: true,
  },
  {
    name: 'kv export of the large store',
    isLong: true,
    ours: () => exporting(exportTo),
    peer: onCoppice('a script on the SDK', () =>
      exporting(
        scriptOf(`
          const made = new Set()
          for await (const { key, value } of db.kv.range({ prefix: 'big/' })) {
            const file = dir + key.slice('big'.length)
            if (!made.has(dirname(file))) fs.mkdirSync(dirname(file), { recursive: true })
            made.add(dirname(file))
            fs.writeFileSync(file, value)
          }`),
      ),
    ),
  },
  {
    name: 'kv import of the large store',
    isLong: true,
    ours: () => importing((dir, prefix) => coppice('kv', 'import', dir, '--prefix', prefix)),
    peer: onCoppice('a script on the SDK', () =>
      importing(
        scriptOf(`
          for (const folder of fs.readdirSync(dir, { withFileTypes: true }).filter((each) => each.isDirectory())) {
            const paths = fs.readdirSync(dir + '/' + folder.name).map((name) => '/' + folder.name + '/' + name)
            await db.kv.bytes.putMany(paths.map((path) => ({ key: prefix + path, value: fs.readFileSync(dir + path) })))
          }`),
      ),
    ),
  },
  {
    name: 'kv undo of the deleted large store',
    isLong: true,
    async ours() {
      const kv = await largeStore.coppice()
      let version
      const undo = async () => {
        await coppice('kv', 'undo', '--prefix', 'big/', '--to', `${version}`, '--yes')
        assert.equal(await kv.count({ prefix: 'big/' }), settings.keys)
      }
      const reset = async () => {
        version = (await kv.put('big', '')).version
        await kv.deleteRange({ prefix: 'big/' })
      }
      return Object.assign(undo, { reset })
    },
    peer: onCoppice('putMany', async () => {
      const kv = (await db()).kv.prefix(freshName())
      return () => writeLargeStore((entries) => kv.putMany(entries))
    }),
  },
]
