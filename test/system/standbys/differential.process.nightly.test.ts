// The differential test and the calls of npm's etcd3 at a standby's endpoint, in each condition in which it serves all calls.
import { expect, test } from 'vitest'
import { findEtcd35 } from '../../kit/servers.mjs'
import { compareSerializable, runEtcd3Calls } from '../../oracles/etcd/at-standby.mjs'
import { grpcClient, jsonClient } from '../../oracles/etcd/clients.mjs'
import { canStartSite, startStandbySite } from '../support/endpoint-site.ts'

const program = findEtcd35()

test.skipIf(!canStartSite || program === undefined).each([
  { condition: 'current', protocol: 'gRPC', roundTripMs: 4, requests: 750 },
  { condition: 'slow', protocol: 'JSON', roundTripMs: 150, requests: 250 },
  { condition: 'full', protocol: 'gRPC', roundTripMs: 4, requests: 750 },
])(
  'a $condition standby answers over $protocol as etcd does',
  { timeout: 300_000 },
  async ({ condition, protocol, roundTripMs, requests }) => {
    const site = await startStandbySite(roundTripMs)
    if (condition === 'full') await site.fillDisk()
    const connect = protocol === 'gRPC' ? grpcClient : jsonClient
    expect.soft(await compareSerializable(program, connect, site.standby, requests)).toEqual([])
    expect(await runEtcd3Calls(site, 2)).toEqual([])
  },
)
