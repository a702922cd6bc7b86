// etcd's login. The password is that of a user, or an access token under any user name.
import { MAX_USER_NAME_CHARS } from '@coppice/protocol'
import { isCertificateToken, loginToken, monotonicMs } from '@coppice/runtime'
import { noteWait } from '@coppice/runtime/internal/helpers'
import { Code, EtcdError, loginFailed, needsCertificate } from '../errors.ts'
import { authenticate } from '../services/admission.ts'
import type { Call } from '../services/method.ts'

/** Makes a token that names a user in the audit log, and is valid nowhere. */
const NO_KEY = new Uint8Array(32)

/** Returns the token for the caller's further calls. */
export async function logIn(call: Call, name: string, password: string): Promise<string> {
  const { access, passwords, users } = call.gateway
  // etcd's clients go on without a token after this error.
  if (access.authMode() === 'open')
    throw new EtcdError(Code.FAILED_PRECONDITION, 'etcdserver: authentication is not enabled')
  let reason: string | undefined
  if (password.startsWith('cop_')) {
    try {
      await authenticate(call, password)
      return password
    } catch (error) {
      if (!(error instanceof EtcdError) || !error.isRefusal) throw error
      reason = error.details
    }
  }
  if (access.authMode() === 'closed' && !call.admitsPassword()) throw needsCertificate()
  const stored =
    name.length > MAX_USER_NAME_CHARS ? null : ((await users.ask({ kind: 'password', name })).password ?? null)
  const since = monotonicMs()
  const token = await passwords.verify(call, name, password, stored)
  if (token !== undefined) {
    // Wrong passwords alone must not postpone the expiry of leases.
    noteWait(since)
    call.onAuthenticated()
    return token
  }
  // Until authentication is enforced, no client is refused.
  if (access.authMode() === 'both' && password !== '' && !isCertificateToken(password)) return password
  // An unknown name is not recorded, because it may be a password in the wrong field.
  const claimed = stored === null ? '' : loginToken(name, NO_KEY)
  access.audit({ secure: true, token: claimed, group: access.group }, call.from, 'login', 'denied')
  throw Object.assign(loginFailed(reason), { isAudited: true })
}
