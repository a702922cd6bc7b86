// Runs the stages of a tier, and adds their results to a report.
import { spawn } from 'node:child_process'
import { constants, setPriority } from 'node:os'
import { setUpAdapters } from '../../scripts/setup-adapters.mjs'
import { root } from '../../scripts/setup.mjs'
import { endOf } from '../kit/command.mjs'
import { cpuSeconds, recordedCpuTimes } from './cpu-time.mjs'
import { runSuites } from './suites.mjs'
import { isSerial } from './test-files.mjs'
import { runVitest } from './vitest.mjs'

const print = (line) => process.stdout.write(`${line}\n`)
const secondsSince = (began) => (performance.now() - began) / 1000

/**
 * Runs the stages in order. The background stages form a second sequence, for which later stages do not wait.
 * @param {{ stages: import('./tiers.mjs').Stage[], stopsAtFailure: boolean }} tier
 * @param {import('./report.mjs').TestReport} report
 * @param {(result: import('./report.mjs').StageResult) => void} [onEnd] Is called after each stage that has run.
 * If it throws, no further stage begins.
 */
export async function runStages({ stages, stopsAtFailure }, report, onEnd = () => undefined) {
  let stops = stopsAtFailure
  const run = async (stage) => {
    if (stops && report.failed > 0) return print(`stage ${stage.name}: not run, because of an earlier failure`)
    print(`stage ${stage.name}${stage.background ? ', in the background' : ''}`)
    const [began, own] = [performance.now(), report.newStage()]
    await runStage(stage, own).catch((error) => own.fail(`the stage ${stage.name}`, error.message))
    const result = report.addStage(stage.name, own, secondsSince(began))
    print(`stage ${stage.name}: ${result.ok ? 'ok' : 'FAILED'} (${result.seconds.toFixed(0)} s)`)
    try {
      onEnd(result)
    } catch (error) {
      stops = true
      report.fail(error.message)
    }
  }
  const [began, cpuBefore] = [performance.now(), cpuSeconds()]
  const hasForeground = stages.some(({ background }) => !background)
  let background = Promise.resolve()
  for (const stage of stages) {
    if (stage.background && hasForeground) background = background.then(() => run(stage))
    else await run({ ...stage, background: false })
  }
  await background
  print(`all stages: ${secondsSince(began).toFixed(0)} s, CPU ${(cpuSeconds() - cpuBefore).toFixed(0)} s`)
}

async function runStage(stage, report) {
  if (stage.checks !== undefined) return runChecks(stage, report)
  if (stage.files !== undefined) return runFiles(stage, report)
  await setUpAdapters({ newest: stage.newest })
  const { files, failed } = await runSuites(stage.adapters)
  report.add(stage.name, { files, ok: failed === 0 })
}

async function runChecks({ checks, background }, report) {
  const check = async ([name, args]) => {
    const child = spawn(process.execPath, args, { cwd: root })
    if (background) setPriority(child.pid, constants.priority.PRIORITY_LOW)
    const { code, out, err } = await endOf(child)
    print(`  ${name}: ${code === 0 ? 'ok' : `FAILED\n${out}${err}`}`)
    if (code !== 0) report.fail(`the check "${name}"`, out + err)
  }
  await Promise.all(Object.entries(checks).map(check))
}

async function runFiles({ name, files: all, workers, background }, report) {
  if (all.length === 0) throw new Error('it has no test file')
  // The serial files come first, so that a background stage can use the core that they leave idle.
  for (const serial of [true, false]) {
    const files = all.filter((file) => isSerial(file) === serial)
    if (files.length === 0) continue
    const parallelism = serial ? ['--no-file-parallelism'] : workers === undefined ? [] : [`--maxWorkers=${workers}`]
    const result = await runVitest(root, [...parallelism, ...files], { background })
    report.add(name, result, recordedCpuTimes())
    if (result.ok && result.files.length !== files.length)
      throw new Error(`vitest ran ${result.files.length} files instead of ${files.length}; see vitest.config.ts`)
  }
}
