// Encrypts backup files in the age format (age-encryption.org), so that the `age` program can decrypt them too. Servers
// hold only public keys. The library is loaded on first use.
import { ExitError, EXIT } from '../../base/exit.ts'
import { ageFileProblem, identityProblem, recipientProblem, START_BYTES } from './age-problems.ts'

const MAGIC = Buffer.from('age-encryption.org/')

type Bytes = AsyncIterable<Uint8Array>

/** A file is not encrypted for any of the given keys. Unlike a damaged file, it can be read with another key. */
export class IdentityError extends ExitError {}

export const isAgeFile = (start: Buffer): boolean => start.subarray(0, MAGIC.length).equals(MAGIC)

/** Creates a key pair, and the text of an identity file as `age-keygen` writes it. */
export async function newIdentity(): Promise<{ readonly text: string; readonly recipient: string }> {
  const age = await import('age-encryption')
  // The library's default is a post-quantum key, which `decrypterFor` does not accept.
  const identity = await age.generateX25519Identity()
  const recipient = await age.identityToRecipient(identity)
  return { text: `# created: ${new Date().toISOString()}\n# public key: ${recipient}\n${identity}\n`, recipient }
}

/** Returns a function that encrypts a stream for all `recipients`. Throws a usage error for an invalid one. */
export async function encrypterFor(recipients: readonly string[]): Promise<(source: Bytes) => Bytes> {
  const { Encrypter } = await import('age-encryption')
  const encrypter = new Encrypter()
  for (const [i, recipient] of recipients.entries()) {
    try {
      encrypter.addRecipient(recipient)
    } catch {
      // The value is not shown, because it may be a private key that was given by mistake.
      throw new ExitError(
        EXIT.usage,
        `recipient ${i + 1} is not an age public key (age1…)${recipientProblem(recipient)}; see "coppice backup keygen"`,
      )
    }
  }
  // The library checks the combination of keys only when it encrypts, which for a scheduled backup is too late.
  await encrypter.encrypt('').catch(({ message }: Error) => {
    throw new ExitError(EXIT.usage, `the age public keys cannot be used together: ${message}`)
  })
  return async function* (source) {
    yield* await encrypter.encrypt(webStreamOf(source))
  }
}

/**
 * Decrypts `source` if it is encrypted, and passes it through otherwise. `name` is used in errors. `identities` is the
 * text of an identity file.
 */
export async function* decrypted(source: Bytes, name: string, identities: string | undefined): Bytes {
  const iterator = source[Symbol.asyncIterator]()
  const first: Uint8Array[] = []
  let sourceError: unknown
  async function* all(): Bytes {
    yield* first
    try {
      for (let next = await iterator.next(); next.done !== true; next = await iterator.next()) yield next.value
    } catch (error) {
      throw (sourceError = error)
    }
  }
  try {
    while (Buffer.concat(first).length < START_BYTES) {
      const next = await iterator.next()
      if (next.done === true) break
      first.push(next.value)
    }
    const problem = ageFileProblem(Buffer.concat(first).toString('latin1', 0, START_BYTES))
    if (problem !== undefined) throw new ExitError(EXIT.usage, `${name} ${problem}`)
    if (!isAgeFile(Buffer.concat(first))) return yield* all()
    const decrypter = await decrypterFor(name, identities)
    try {
      yield* await decrypter.decrypt(webStreamOf(all()))
    } catch (error) {
      const { message } = error as Error
      if (message.startsWith('no identity matched'))
        throw new IdentityError(EXIT.conditionNotMet, `${name} cannot be decrypted: the identity does not match`)
      const reason = `the file is damaged or incomplete (${message})`
      throw sourceError ?? new ExitError(EXIT.conditionNotMet, `${name} cannot be decrypted: ${reason}`)
    }
  } finally {
    await iterator.return?.()
  }
}

async function decrypterFor(name: string, identities: string | undefined) {
  if (identities === undefined)
    throw new IdentityError(EXIT.usage, `${name} is encrypted: give its private key with --identity FILE`)
  const { Decrypter } = await import('age-encryption')
  const decrypter = new Decrypter()
  const keys = identities.match(/^\s*AGE-SECRET-KEY-1\S+/gm) ?? []
  try {
    if (keys.length === 0) throw new Error('no key')
    for (const key of keys) decrypter.addIdentity(key.trim())
  } catch {
    // Do not pass on the library's message, which may quote the private key.
    throw new ExitError(
      EXIT.usage,
      `--identity: the file does not hold a valid age private key (AGE-SECRET-KEY-1…)${identityProblem(identities)}`,
    )
  }
  return decrypter
}

/**
 * Reads `source` only on demand. `Readable.toWeb` reads ahead, and throws an uncaught error if data arrives after the
 * reader has cancelled the stream.
 */
function webStreamOf(source: Bytes): ReadableStream<Uint8Array> {
  return ReadableStream.from(source)
}
