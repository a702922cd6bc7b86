// The addresses of the dashboard's views.
import { expect, test } from 'vitest'
import { addressOf, foldersOf, linkTo } from '../../../../packages/dashboard/src/browser/base/links.ts'
import { hexOf } from '../../../../packages/dashboard/src/browser/base/value-text.ts'
import fc from '../../../kit/seeded-fast-check.ts'

test('every key has a link that leads back to it', async () => {
  const property = fc.property(fc.uint8Array({ minLength: 1 }), (key) => {
    const subject = Buffer.from(key).toString('hex')
    expect(addressOf(new URL(linkTo('key', subject), 'http://localhost').hash)).toEqual({ view: 'key', subject })
  })
  await fc.assert(property, { numRuns: 500 })
})

test.each([
  ['#/key//registry/../a', 'key', '/registry/../a'],
  ['#/key/100% é🌳', 'key', '100% é🌳'],
  ['#/key/', 'keys', ''],
  ['#240min', 'cluster', '240min'],
  ['', 'cluster', ''],
])('the typed address %j leads to the view %s', (fragment, view, subject) => {
  expect(addressOf(fragment)).toEqual({ view, subject: hexOf(subject) })
})

test('only a whole byte separates folders', () => {
  expect(foldersOf('62f02f61')).toEqual(['62f02f'])
})
