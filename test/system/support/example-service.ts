// The service of examples/service, compiled and run in a project that has installed the package.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { onTestFinished } from 'vitest'
import { until } from '../../kit/index.mjs'
import { REPOSITORY, type ForeignProject } from './foreign-project.ts'

export async function compileService(project: ForeignProject): Promise<void> {
  for (const library of ['@opentelemetry', '@types/node']) {
    const link = join(project.dir, 'node_modules', library)
    rmSync(link, { recursive: true, force: true })
    mkdirSync(dirname(link), { recursive: true })
    symlinkSync(join(REPOSITORY, 'node_modules', library), link, 'junction')
  }
  project.write('service.mts', readFileSync(join(REPOSITORY, 'examples/service/service.ts'), 'utf8'))
  await project.compile('service.json', { module: 'nodenext', types: ['node'], skipLibCheck: true }, ['service.mts'])
}

/** Starts one instance, which ends with the test. */
export async function startService(project: ForeignProject, url: string) {
  const child = spawn(process.execPath, ['service.mjs'], { cwd: project.dir, env: { COPPICE_URL: url } })
  onTestFinished(() => void child.kill('SIGKILL'))
  const closed = once(child, 'close')
  let [out, err] = ['', '']
  child.stdout.on('data', (data) => (out += data))
  child.stderr.on('data', (data) => (err += data))
  const address = await until('a listening service', () => /listening on (\S+)/.exec(out)?.[1])
  const request = () => fetch(`http://${address}`)
  return {
    address,
    request,
    report: async () => (await (await request()).json()) as { number: number },
    output: () => out,
    /** Resolves with the exit code, or with the error output if that is not 0. */
    terminate: async () => (child.kill('SIGTERM'), (await closed)[0] === 0 ? 0 : `failed: ${err}`),
  }
}
