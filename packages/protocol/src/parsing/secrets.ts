// Redacts secrets. An error or a log line may repeat a user's input, but never a token or a password in it.

/** Matches `cop_…` and `join-…` secrets, even if some characters are missing. */
const TOKEN = /(cop_|join-)[\w-]{20,}/g
/** Matches the token of a user who has logged in, which is derived from the password. */
const LOGIN = /(user\.)[\w-]+\.[\w-]{43}/g
/**
 * Matches the user and password in a URL: everything between the scheme and the last @, so that the password may
 * contain any character.
 */
const USER = /([a-z][a-z0-9+.-]*:\/\/)\S*@/gi

/** The text without tokens, and without users and passwords of URLs. */
export function withoutSecrets(text: string): string {
  return text.replace(USER, '$1…@').replace(TOKEN, '$1…').replace(LOGIN, '$1…')
}
