// Services for a test of one part of the core.
import type { Services } from '../../../packages/replica/src/core/services/services.ts'

/**
 * Returns services that one flat object implements, so that a test sets `fake.now` and `fake.commitIndex` alike. A
 * service that the object names itself takes precedence.
 */
export function fakeServices(fake: object): Services {
  const names = ['step', 'role', 'disk', 'state', 'time', 'activity', 'retention', 'lifecycle']
  const missing = names.filter((name) => !(name in fake)).map((name) => [name, fake])
  return Object.assign(Object.create(fake) as Services, Object.fromEntries(missing) as object)
}
