// A printed command selects the cluster and the group of the command that has printed it.
import { commandOf, forReader, serverCommandOf } from '@coppice/protocol/internal/helpers'
import { expect, test } from 'vitest'
import { clusterOptionsOf } from '../../../packages/cli/src/base/command-line.ts'

const URL = 'coppice://a:1/shop?ca=ab'

test.each([
  [{}, {}, ''],
  [{ config: 'a:1,b:1' }, { COPPICE_URL: URL, COPPICE_DATA: '/other' }, '--config a:1,b:1'],
  [{ data: '/my data', tokenFile: '/t' }, { COPPICE_URL: URL }, "--data '/my data' --token-file /t"],
  [{ data: 'staging', tokenFile: '-' }, {}, expect.stringMatching(/^--data '?\/.*\/staging'?$/)],
  [{}, { COPPICE_URL: `${URL}\n`, COPPICE_TOKEN: 'cop_secret' }, `--config '${URL}'`],
  [{}, { COPPICE_URL: URL, COPPICE_CONFIG: 'b:1', COPPICE_DATA: '/d' }, '--config b:1 --data /d'],
])('the flags %j and the variables %j are printed as %j', (flags, env, options) => {
  expect(clusterOptionsOf(flags, env, 'client')).toEqual(options)
})

test('a command of a host prints its directory, and not the URL that it has ignored', () => {
  expect(clusterOptionsOf({}, { COPPICE_URL: URL, COPPICE_DATA: '/d' }, 'host')).toBe('--data /d')
})

test('the group main is named only if the reader has selected a group', () => {
  expect(commandOf({ options: '' }, 'status')).toBe('coppice status')
  expect(commandOf({ options: '--data /d', namesGroup: true }, 'status')).toBe('coppice status --group main --data /d')
})

test.each([
  [serverCommandOf('reconfigure --to r1,r2', 'shop'), 'coppice reconfigure --to r1,r2 --group shop --config a:1'],
  [serverCommandOf('group rm shop --yes'), 'coppice group rm shop --yes --config a:1'],
  [
    serverCommandOf('configsvc replace c1 --with NEW=HOST:PORT'),
    'coppice configsvc replace c1 --with NEW=HOST:PORT --config a:1',
  ],
])('"%s" of a server is completed once', (command, complete) => {
  const target = { options: '--config a:1' }
  expect(forReader(target, forReader(target, `continue: ${command}`))).toBe(`continue: ${complete}`)
})
