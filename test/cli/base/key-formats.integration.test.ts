// A certificate, key or backup in a form that Coppice does not read is refused with the name of that form. OpenSSL and
// age write the files, and the conversion that a message advises must make the file usable.
import { execSync } from 'node:child_process'
import { createReadStream, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { Credentials } from '@coppice/runtime'
import { decrypted, encrypterFor, newIdentity } from '@coppice/server/internal/backup'
import { Encrypter } from 'age-encryption'
import { afterAll, expect, test } from 'vitest'
import { readKeyFile } from '../../../packages/cli/src/base/text-file.ts'
import { addImport } from '../../../packages/cli/src/commands/kv/import.ts'
import { rootCommand } from '../../../packages/cli/src/root-command.ts'
import { existingAt } from '../../../packages/server/src/backup/take/replacement.ts'
import { TestCa } from '../../runtime/support/tls-kit.ts'
import { findTool } from '../../system/support/tools.ts'

const dir = mkdtempSync(join(tmpdir(), 'coppice-formats-'))
afterAll(() => rmSync(dir, { recursive: true, force: true }))
const at = (name: string): string => join(dir, name)
const sh = (line: string) => execSync(line, { cwd: dir, stdio: 'pipe' })

const issued = await (await TestCa.create()).issue('one/replica/r1')
for (const [name, text] of Object.entries({ ca: issued.roots, cert: issued.chain, key: issued.key }))
  writeFileSync(at(name), text)
const good = { ca: at('ca'), cert: at('cert'), key: at('key') }
const IMPORT_FLAGS = { ca: '--from-cacert', cert: '--from-cert', key: '--from-key' } as const

function importWith(paths: typeof good): Promise<unknown> {
  const program = rootCommand()
  addImport(program)
  const flags = (['ca', 'cert', 'key'] as const).flatMap((name) => [IMPORT_FLAGS[name], paths[name]])
  return program.parseAsync(['--data', dir, 'import', '--from', 'etcds://127.0.0.1:1', ...flags], { from: 'user' })
}

const EXPORT_PKCS12 = 'openssl pkcs12 -export -in cert -inkey key -passout pass:secret'
test.skipIf(findTool('openssl') === undefined).for([
  ['key', 'passphrase', 'openssl pkey -in key -aes256 -passout pass:secret'],
  ['key', 'passphrase', 'openssl pkey -in key -traditional -aes256 -passout pass:secret'],
  ['key', 'DER', 'openssl pkey -in key -outform DER'],
  ['key', 'DER', 'openssl pkcs8 -topk8 -nocrypt -in key -outform DER'],
  ['key', 'PKCS #12', EXPORT_PKCS12],
  ['key', 'only a public key', 'openssl pkey -in key -pubout'],
  ['key', 'only a certificate', 'cat cert'],
  ['key', 'empty', 'true'],
  ['cert', 'DER', 'openssl x509 -in cert -outform DER'],
  ['cert', 'PKCS #12', EXPORT_PKCS12],
  ['cert', 'PKCS #7', 'openssl crl2pkcs7 -nocrl -certfile cert'],
  ['cert', 'reverse order', 'cat ca && echo && openssl x509 -in cert'],
  ['cert', 'signing request', 'openssl req -new -key key -subj /CN=r1'],
  ['cert', 'holds a private key', 'cat key'],
  ['cert', 'line ends', `awk '{ printf "%s\\\\n", $0 }' cert`],
  ['ca', 'DER', 'openssl x509 -in ca -outform DER'],
  ...(['ca', 'cert', 'key'] as const).flatMap(
    (part) =>
      [
        [part, 'is damaged', `sed 3d ${part}`],
        [part, 'is cut off', `head -n 3 ${part}`],
        [part, 'is indented', `sed 's/^/  /' ${part}`],
        [part, 'lost its line ends', `echo $(cat ${part})`],
      ] as const,
  ),
  ['cert', 'certificate 2 is damaged', 'openssl x509 -in cert && sed 3d ca'],
] as const)('a server and an import name the cause in the %s file: %s', async ([part, cause, command]) => {
  writeFileSync(at('odd'), sh(command))
  const paths = { ...good, [part]: at('odd') }
  await expect(importWith(paths)).rejects.toThrow(new RegExp(`${IMPORT_FLAGS[part]} .*${cause}`))
  const { message } = await (async () => Credentials.ofFiles(paths))().then(
    () => new Error('accepted'),
    (error: Error) => error,
  )
  expect(message).toContain(at('odd'))
  expect(message).toContain(cause)
  expect(message).not.toContain('routines')

  const advice = /"(openssl .*)"/.exec(message)?.[1]
  if (advice === undefined) return
  const passphrase = /passphrase|#12/.test(cause) ? ' -passin pass:secret' : ''
  sh(advice.replace('FILE', 'odd').replace('NEW', 'converted') + passphrase)
  expect(Credentials.ofFiles({ ...good, [part]: at('converted') }).name.id).toBe('r1')
})

test.skipIf(findTool('openssl') === undefined)(
  'a key that is too short or belongs to another certificate is named',
  async () => {
    const name = '-subj /CN=r1 -addext subjectAltName=URI:coppice://one/replica/r1'
    sh(`openssl req -x509 -newkey rsa:512 -nodes -keyout short.key -out short.crt ${name}`)
    const paths = { ...good, cert: at('short.crt'), key: at('short.key') }
    expect(() => Credentials.ofFiles(paths)).toThrow('short.crt cannot be used: a key in the chain is too short')
    await expect(importWith(paths)).rejects.toThrow('too short')
    await expect(importWith({ ...good, key: paths.key })).rejects.toThrow('does not belong')
  },
)

const identity = await newIdentity()
const read = (file: string, identities: string) => buffer(decrypted(createReadStream(at(file)), file, identities))

test.skipIf(findTool('age') === undefined)(
  'an armored age file is named, and the advised command opens it',
  async () => {
    writeFileSync(at('KEY'), identity.text)
    sh(`echo backup | age --armor -r ${identity.recipient} -o FILE`)
    const message = await read('FILE', identity.text).then(String, (error: Error) => error.message)
    expect(message).toContain('FILE is an armored age file')
    sh(/"(age .*)"/.exec(message)![1]!)
    expect(readFileSync(at('NEW'), 'utf8')).toBe('backup\n')
  },
)

test('a passphrase on a backup or on its key is named, and so is a key of the wrong kind', async () => {
  const [withPassphrase, withKey] = [new Encrypter(), new Encrypter()]
  withPassphrase.setPassphrase('secret')
  withPassphrase.setScryptWorkFactor(2)
  withKey.addRecipient(identity.recipient)
  writeFileSync(at('protected'), await withPassphrase.encrypt(identity.text))
  writeFileSync(at('backup'), await withKey.encrypt('backup'))
  await expect(read('protected', identity.text)).rejects.toThrow('protected is encrypted with a passphrase')
  await expect(read('backup', readKeyFile(at('protected')))).rejects.toThrow('it is protected by a passphrase')
  await expect(read('backup', identity.recipient)).rejects.toThrow('only a public key')
  await expect(read('backup', issued.key)).rejects.toThrow('an SSH or TLS key')
  await expect(encrypterFor(['ssh-ed25519 AAAA'])).rejects.toThrow('but an SSH key')
})

test('a backup does not take the place of a file that it cannot read as a backup', async () => {
  const encrypter = new Encrypter()
  encrypter.addRecipient(identity.recipient)
  writeFileSync(at('passwords.age'), await encrypter.encrypt('my passwords'))
  writeFileSync(at('script'), 'coppice backup monday.backup\n')
  const kept = (name: string, key?: string) =>
    expect(existingAt({ group: 'main', readIdentity: key === undefined ? undefined : () => key }, at(name))).rejects
  const refusal = (reason: string) => ({ exitCode: 4, message: expect.stringContaining(reason) })
  await kept('passwords.age').toMatchObject(refusal('--identity'))
  await kept('passwords.age', (await newIdentity()).text).toMatchObject(refusal('--identity'))
  await kept('passwords.age', identity.text).toMatchObject(refusal('not a backup'))
  await kept('script').toMatchObject(refusal('not a backup'))
})
