// Runs the stages of a tier, and adds their results to a report.
import { spawn } from 'node:child_process'
import { buildAdapters } from '../../scripts/pack-adapters.mjs'
import { root } from '../../scripts/setup.mjs'
import { endOf } from '../kit/command.mjs'
import { nodeOf } from '../kit/conda.mjs'
import { cpuSeconds, recordedCpuTimes } from './cpu-time.mjs'
import { runSuites } from './suites.mjs'
import { isSerial, testFiles } from './tiers.mjs'
import { runVitest } from './vitest.mjs'

const print = (line) => process.stdout.write(`${line}\n`)

export async function runStages({ stages, stopsAtFailure }, report) {
  const sinceStart = stopwatch()
  for (const stage of stages) {
    if (stopsAtFailure && report.failed > 0) {
      print(`stage ${stage.name}: not run, because an earlier stage has failed`)
      continue
    }
    print(`stage ${stage.name}`)
    const [elapsed, failedBefore] = [stopwatch(), report.failed]
    await runStage(stage, report).catch((error) => report.fail(`the stage ${stage.name}`, error.message))
    print(`stage ${stage.name}: ${report.failed === failedBefore ? 'ok' : 'FAILED'} (${elapsed()})`)
  }
  print(`all stages: ${sinceStart()}`)
}

async function runStage(stage, report) {
  if (stage.checks !== undefined) return runChecks(stage, report)
  if (stage.folders !== undefined) return runFolders(stage, report)
  await buildAdapters()
  const { files, failed } = await runSuites(stage.adapters)
  report.add(stage.name, { files, ok: failed === 0 })
}

async function runChecks({ checks }, report) {
  const check = async ([name, args]) => {
    const { code, out, err } = await endOf(spawn(process.execPath, args, { cwd: root }))
    print(`  ${name}: ${code === 0 ? 'ok' : `FAILED\n${out}${err}`}`)
    if (code !== 0) report.fail(`the check "${name}"`, out + err)
  }
  await Promise.all(Object.entries(checks).map(check))
}

async function runFolders({ name, folders, node: major }, report) {
  const node = major === undefined ? process.execPath : await nodeOf(major)
  if (node === undefined) return report.skip(`the tests on Node ${major}, which need micromamba`)
  const all = testFiles(folders)
  if (all.length === 0) throw new Error(`there is no test file in ${folders.join(', ')}`)
  for (const serial of [false, true]) {
    const files = all.filter((file) => isSerial(file) === serial)
    if (files.length === 0) continue
    const result = await runVitest(root, [...(serial ? ['--no-file-parallelism'] : []), ...files], { node })
    report.add(name, result, recordedCpuTimes())
    if (result.ok && result.files.length !== files.length)
      throw new Error(`vitest ran ${result.files.length} files instead of ${files.length}; see vitest.config.ts`)
  }
}

function stopwatch() {
  const [began, cpuBefore] = [performance.now(), cpuSeconds()]
  return () => `${((performance.now() - began) / 1000).toFixed(0)} s, CPU ${(cpuSeconds() - cpuBefore).toFixed(0)} s`
}
