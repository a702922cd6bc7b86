// The UTF-8 encoder, whose short results share memory.
import { expect, test } from 'vitest'
import { nodeText } from '@coppice/runtime'

test('encoded strings of every length and width stay intact while later ones are encoded', () => {
  const texts = ['a', 'é', '€', '😀', '\ud800'].flatMap((char) => Array.from({ length: 600 }, (_, n) => char.repeat(n)))
  const encoded = texts.map((text) => nodeText.encode(text))
  expect(texts.filter((text, i) => !Buffer.from(text).equals(encoded[i]!))).toEqual([])
})
