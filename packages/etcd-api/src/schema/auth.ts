// The messages of etcd's Auth service.
import { bool, bytes, enumOf, integer, string } from './fields.ts'
import { header } from './kv.ts'
import { message, repeated } from './message.ts'

export const AuthenticateRequest = message({ name: [1, string], password: [2, string] })
export const AuthenticateResponse = message({ header, token: [2, string] })
export const AuthStatusResponse = message({ header, enabled: [2, bool], authRevision: [3, integer, 'authRevision'] })

export const Permission = message({
  permType: [1, enumOf('READ', 'WRITE', 'READWRITE'), 'permType'],
  key: [2, bytes],
  rangeEnd: [3, bytes],
})

export const NameRequest = message({ name: [1, string] })
export const RoleRequest = message({ role: [1, string] })
export const UserAddRequest = message({
  name: [1, string],
  password: [2, string],
  options: [3, message({ noPassword: [1, bool] })],
  hashedPassword: [4, string, 'hashedPassword'],
})
export const ChangePasswordRequest = message({
  name: [1, string],
  password: [2, string],
  hashedPassword: [3, string, 'hashedPassword'],
})
export const GrantRoleRequest = message({ user: [1, string], role: [2, string] })
export const RevokeRoleRequest = message({ name: [1, string], role: [2, string] })
export const GrantPermissionRequest = message({ name: [1, string], perm: [2, Permission] })
export const RevokePermissionRequest = message({ role: [1, string], key: [2, bytes], rangeEnd: [3, bytes] })

export const UsersResponse = message({ header, users: [2, repeated(string)] })
export const RolesResponse = message({ header, roles: [2, repeated(string)] })
export const PermissionsResponse = message({ header, perm: [2, repeated(Permission)] })
