// A project with one of the supported major versions of Nest.
import { projectWith } from '../../harness/versions.ts'

export function projectWithNest(major: number) {
  const installed = (part: string) => (major === 12 ? `@nestjs/${part}` : `nestjs-${part}-${major}`)
  return projectWith({
    '@nestjs/common': installed('common'),
    '@nestjs/core': installed('core'),
    'node-cron': major === 10 ? 'node-cron-oldest' : 'node-cron',
  })
}
