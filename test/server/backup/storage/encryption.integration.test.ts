// Encrypted backup files. The `age` program is the oracle where it is installed.
import { execFileSync, spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { setImmediate } from 'node:timers/promises'
import { decrypted, encrypterFor, inParts, newIdentity } from '@coppice/server/internal/backup'
import { generateHybridIdentity, identityToRecipient } from 'age-encryption'
import { expect, onTestFinished, test } from 'vitest'

const content = randomBytes(200_000)
const [key, other] = [await newIdentity(), await newIdentity()]
const streamOf = (bytes: Uint8Array) => inParts(Readable.from([bytes]), 7_001)
const encrypted = await buffer((await encrypterFor([other.recipient, key.recipient]))(streamOf(content)))
const read = (bytes: Uint8Array, identity?: string) => buffer(decrypted(streamOf(bytes), 'FILE', identity))

test('every recipient can decrypt, also with a key file that was saved on Windows', async () => {
  expect((await read(encrypted, other.text)).equals(content)).toBe(true)
  expect((await read(encrypted, `\uFEFF${key.text.replaceAll('\n', '\r\n')}`)).equals(content)).toBe(true)
  expect((await read(content, key.text)).equals(content)).toBe(true)
})

test('a missing or wrong key and a truncated or changed file are refused', async () => {
  await expect(read(encrypted)).rejects.toThrow('--identity')
  await expect(read(encrypted, 'hello')).rejects.toThrow('valid age private key')
  await expect(read(encrypted, (await newIdentity()).text)).rejects.toMatchObject({ exitCode: 4 })
  await expect(read(encrypted.subarray(0, -1), key.text)).rejects.toMatchObject({ exitCode: 4 })
  await expect(read(encrypted.with(100_000, encrypted[100_000]! ^ 1), key.text)).rejects.toMatchObject({ exitCode: 4 })
})

test('a private key that is given as a recipient is refused and not shown', async () => {
  const error = await encrypterFor([key.text.split('\n')[2]!]).catch((thrown: Error) => thrown)
  expect(String(error)).toMatch(/not an age public key/)
  expect(String(error)).not.toMatch(/SECRET/i)
})

test('a new key is an X25519 key, and cannot be combined with a post-quantum one', async () => {
  expect(key.recipient).toMatch(/^age1\w{58}$/)
  const hybrid = await identityToRecipient(await generateHybridIdentity())
  await expect(encrypterFor([key.recipient, hybrid])).rejects.toThrow(/cannot be used together.*post-quantum/)
})

test('a reader that stops after the first bytes closes the source', async () => {
  let isClosed = false
  async function* slowly() {
    try {
      for await (const part of streamOf(encrypted)) yield await setImmediate(part)
    } finally {
      isClosed = true
    }
  }
  for await (const part of decrypted(slowly(), 'FILE', key.text)) if (part.length > 0) break
  expect(isClosed).toBe(true)
})

test('an error of the source passes through encryption and decryption', async () => {
  const failure = new Error('the source has failed')
  async function* failing(bytes: Uint8Array) {
    yield bytes.subarray(0, 100_000)
    throw failure
  }
  await expect(buffer((await encrypterFor([key.recipient]))(failing(content)))).rejects.toBe(failure)
  await expect(buffer(decrypted(failing(encrypted), 'FILE', key.text))).rejects.toBe(failure)
})

test.skipIf(spawnSync('age', ['--version']).status !== 0)(
  'the age program reads our files, and we read its files',
  async () => {
    const dir = mkdtempSync(join(tmpdir(), 'coppice-age-'))
    onTestFinished(() => rmSync(dir, { recursive: true }))
    writeFileSync(join(dir, 'key'), key.text)
    expect(execFileSync('age', ['-d', '-i', join(dir, 'key')], { input: encrypted }).equals(content)).toBe(true)
    const theirs = execFileSync('age', ['-r', key.recipient], { input: content })
    expect((await read(theirs, key.text)).equals(content)).toBe(true)
  },
)
