// A version switch writes rows for the existing locks and leases. A snapshot that directly follows it must open with them.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { nodeBytes } from '@coppice/runtime'
import { KvMachine } from '@coppice/vkv/core'
import * as etcd from '@coppice/vkv/etcd'
import { afterAll, describe, expect, test } from 'vitest'
import { encodeAcquire } from '../../../packages/vkv/src/core/wire/operations/lock-operations.ts'
import { unpackPackages } from '../../released/archive.mjs'
import { bytes, DrivenMachine } from '../support/machine-help.ts'

const scratch = mkdtempSync(join(tmpdir(), 'coppice-switch-'))
afterAll(() => rmSync(scratch, { recursive: true, force: true }))
const released = await import(pathToFileURL(join(unpackPackages(scratch, '0.8.0'), '@coppice/vkv/dist/core.js')).href)

function switched(Machine: typeof KvMachine, versions: readonly string[]): DrivenMachine {
  const driven = Object.assign(new DrivenMachine(), { machine: new Machine(nodeBytes) })
  driven.machine.use('vkv/7')
  driven.apply(encodeAcquire(bytes('lock'), bytes('me'), 10_000, 0))
  driven.now = 500
  for (const id of [1n, 2n]) driven.apply(etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_GRANT, id, ttlSeconds: 10 }))
  for (const version of versions) driven.machine.use(version, ++driven.index)
  return driven
}

describe.each([
  ['this release', KvMachine],
  ['0.8.0', released.KvMachine],
])('a snapshot of %s', (_name, Machine) => {
  test.each(['vkv/9', 'vkv/10', 'vkv/11'])('that directly follows the switch to %s has the whole state', (version) => {
    const original = switched(Machine, [version])
    const loaded = original.reloaded().reloaded()
    for (const each of [original, loaded]) each.tick()
    expect([loaded.machine.hash(), loaded.machine.dueAt]).toEqual([original.machine.hash(), original.machine.dueAt])
  })
})
