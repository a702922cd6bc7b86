// Explains why a file or key in one of age's other forms cannot be used. No message quotes a key.

/** The first line of an age file in ASCII armor, as `age --armor` writes it. */
const ARMOR = '-----BEGIN AGE ENCRYPTED FILE-----'
/** The number of bytes that `ageFileProblem` needs. */
export const START_BYTES = ARMOR.length

/** The reason why an age file that begins with `start` must be decrypted with `age` first, or undefined. */
export function ageFileProblem(start: string): string | undefined {
  if (start.startsWith(ARMOR))
    return 'is an armored age file (age --armor): decrypt it first with "age --decrypt -i KEY -o NEW FILE"'
  if (start.startsWith('age-encryption.org/v1\n-> scrypt '))
    return 'is encrypted with a passphrase: decrypt it first with "age --decrypt -o NEW FILE"'
  return undefined
}

/** Describes the content of an identity file without a usable key, as the end of a message. */
export function identityProblem(text: string): string {
  if (text.includes(ARMOR) || text.startsWith('age-encryption.org/'))
    return ': it is protected by a passphrase; decrypt it first with "age --decrypt -o NEW FILE"'
  if (/-----BEGIN [A-Z ]*PRIVATE KEY/.test(text)) return ': it holds an SSH or TLS key'
  if (/^\s*AGE-PLUGIN-/m.test(text)) return ': it needs an age plugin, so decrypt the backup with "age" first'
  return /^\s*age1/m.test(text) ? ': it holds only a public key' : ''
}

/** Describes an invalid recipient, as a part of a message. */
export function recipientProblem(text: string): string {
  if (/^AGE-SECRET-KEY-/i.test(text)) return ', but a private key'
  return text.startsWith('ssh-') ? ', but an SSH key' : ''
}
