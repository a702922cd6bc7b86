// The cleanup of what a benchmark has started.
import { expect, test } from 'vitest'
import { scoped, type AtEnd } from '../../../bench/src/base/tool.ts'

test('a scope that fails stops what it has started, in reverse order and only once', async () => {
  const outer: Parameters<AtEnd>[0][] = []
  const stopped: string[] = []
  const work = async (atEnd: AtEnd): Promise<void> => {
    for (const name of ['servers', 'client']) atEnd(() => void stopped.push(name))
    throw new Error('the run has failed')
  }
  await expect(scoped((undo) => outer.push(undo), work)).rejects.toThrow('the run has failed')
  expect(stopped).toEqual(['client', 'servers'])
  await outer[0]!()
  expect(stopped).toHaveLength(2)
})
