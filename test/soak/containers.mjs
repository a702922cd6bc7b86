// Tests deploy/ with a container engine. It builds the image from the repository, starts the three hosts of
// compose.yaml, stops them, and starts new containers on their data from an image that is built from a tarball. It
// removes its own containers and volumes afterwards, and keeps the image "coppice".
//
//   node test/soak/containers.mjs [ENGINE [OPTION...]]          (default: docker)
//
// Requires "ENGINE compose" or "ENGINE-compose". The options are passed to each build, for example "--build-arg
// NODE=localhost/node:26" for another Node image.
import { spawnSync } from 'node:child_process'
import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { root } from '../../scripts/setup.mjs'

const PROJECT = 'coppice-check'
/** The image name in compose.yaml. */
const IMAGE = 'coppice'
const MACHINES = ['one', 'two', 'three']
const TIMEOUT_MS = 180_000
const [engine = 'docker', ...options] = process.argv.slice(2)
const composer = spawnSync(engine, ['compose', 'version']).status === 0 ? [engine, 'compose'] : [`${engine}-compose`]

/** Runs a command, and throws with its output if it fails. */
function call(command, ...args) {
  const { status, stdout, stderr, error } = spawnSync(command, args, { encoding: 'utf8', maxBuffer: Infinity })
  if (status !== 0) throw new Error(`${command} ${args.join(' ')}: ${error?.message ?? stderr + stdout}`)
  return { stdout, stderr }
}

/** Returns the command's standard output. */
const run = (command, ...args) => call(command, ...args).stdout.trim()

const compose = (...args) => call(...composer, '-p', PROJECT, '-f', join(root, 'deploy', 'compose.yaml'), ...args)

function build(from) {
  // podman-compose exits with 0 even if a build fails, so the check is whether a new image exists.
  spawnSync(engine, ['rmi', '--force', '--no-prune', IMAGE])
  const { stdout, stderr } = compose('build', '--build-arg', `FROM=${from}`, ...options)
  if (spawnSync(engine, ['image', 'inspect', IMAGE]).status !== 0)
    throw new Error(`no image was built:\n${stdout}${stderr}`)
}

/** The id of a host's container. All compose implementations set these labels, but their container names differ. */
function containerOf(machine) {
  const labels = [`project=${PROJECT}`, `service=${machine}`]
  return run(engine, 'ps', '-aq', ...labels.flatMap((label) => ['--filter', `label=com.docker.compose.${label}`]))
}

const inside = (machine, ...command) => run(engine, 'exec', containerOf(machine), ...command)

/** Starts the containers, and waits until the group has three members and each host passes its health check. */
async function start() {
  compose('up', '--detach')
  const deadline = Date.now() + TIMEOUT_MS
  for (;;) {
    try {
      const { processes } = JSON.parse(inside('one', 'coppice', 'status', '-o', 'json'))
      const members = processes.filter(({ role }) => role === 'primary' || role === 'backup')
      if (members.length !== MACHINES.length) throw new Error(`there are ${members.length} members`)
      for (const machine of MACHINES) inside(machine, 'node', '/opt/coppice/alive.mjs')
      return
    } catch (error) {
      if (Date.now() > deadline) throw error
    }
    await pause(1_000)
  }
}

/** Stops the containers with SIGTERM, and removes them. */
function end() {
  // podman-compose ignores the grace period in compose.yaml.
  compose('stop', '--timeout', '20')
  for (const machine of MACHINES) {
    const id = containerOf(machine)
    const code = run(engine, 'inspect', '--format', '{{.State.ExitCode}}', id)
    if (code !== '0') throw new Error(`${machine} ended with ${code}:\n${run(engine, 'logs', '--tail', '20', id)}`)
  }
  compose('down')
}

try {
  build('repository')
  try {
    await start()
    process.stdout.write('three machines make a cluster\n')
    inside('two', 'coppice', 'kv', 'put', 'kept', 'yes')
    end()
    process.stdout.write('SIGTERM ends them in order\n')
    const tarballs = join(root, 'tarballs')
    rmSync(tarballs, { recursive: true, force: true })
    mkdirSync(tarballs)
    run('npm', 'pack', '--pack-destination', tarballs, root)
    build('tarballs')
    await start()
    const kept = inside('three', 'coppice', 'kv', 'get', 'kept')
    if (kept !== 'yes') throw new Error(`their data is "${kept}" after a new start`)
    process.stdout.write('new containers go on with their data\n')
  } finally {
    compose('down', '--volumes')
  }
} catch (error) {
  process.stderr.write(`${error.message}\n`)
  process.exitCode = 1
}
