// The number of etcd leases, and its relation to the limit of native sessions.
import { MAX_SESSIONS } from '@coppice/protocol'
import { decodeEtcdReply, encodeEtcdRequest, EtcdStatus, OP_ETCD_GRANT } from '@coppice/vkv/etcd'
import { expect, test } from 'vitest'
import { WRITE_FULL, WRITE_OK } from '../../../../packages/vkv/src/core/wire/replies/replies.ts'
import { encodeOpenSession } from '../../../../packages/vkv/src/core/wire/operations/session-operations.ts'
import { bytes, DrivenMachine } from '../../support/machine-help.ts'

const grant = (m: DrivenMachine, id: number) =>
  decodeEtcdReply(m.apply(encodeEtcdRequest({ kind: OP_ETCD_GRANT, id: BigInt(id), ttlSeconds: 60 }))).status
const open = (m: DrivenMachine) => m.apply(encodeOpenSession(60_000, bytes('name')))[0]

test('from vkv/11 on, leases have no limit and leave room for sessions, also after a snapshot', () => {
  const m = new DrivenMachine()
  m.machine.use('vkv/10')
  for (let id = 1; id <= MAX_SESSIONS; id++) grant(m, id)
  expect([grant(m, MAX_SESSIONS + 1), open(m)]).toEqual([EtcdStatus.TOO_MANY_LEASES, WRITE_FULL])
  expect(m.machine.limitsInUse).toContainEqual({ name: 'sessionsAndLeases', used: MAX_SESSIONS, limit: MAX_SESSIONS })
  m.machine.use('vkv/11')
  for (const each of [m, m.reloaded()]) {
    expect([grant(each, MAX_SESSIONS + 1), open(each)]).toEqual([EtcdStatus.OK, WRITE_OK])
    expect(each.machine.limitsInUse[0]).toMatchObject({ name: 'sessions', used: 1, limit: MAX_SESSIONS })
  }
})
