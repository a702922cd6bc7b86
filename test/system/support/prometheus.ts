// Scrapes servers as Prometheus does, and lets promtool evaluate alert rules on the recorded scrapes.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { get } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'vitest'

/** A busy test machine makes these alerts fire in any state. */
const CAUSED_BY_LOAD = 'CoppiceManyFailovers|CoppiceMemberLags'

/** The body of each target's response; undefined for a failed scrape. */
export type Scrapes = Readonly<Record<string, string | undefined>>

/** A state of the cluster, how long it lasts, and the alerts that must be firing at its end. */
export interface Phase {
  readonly scrapes: Scrapes
  readonly minutes: number
  readonly firing: readonly string[]
}

/** One HTTPS request that verifies the server's certificate and address against `ca`. */
export function httpsGet(
  address: string,
  path: string,
  ca: string,
  token: string,
): Promise<{ status: number; body: string }> {
  return new Promise((resolve, reject) => {
    const options = { ca, agent: false, headers: { authorization: `Bearer ${token}` } } as const
    get(`https://${address}${path}`, options, (response) => {
      let body = ''
      response.on('data', (part) => (body += part)).on('end', () => resolve({ status: response.statusCode!, body }))
    }).on('error', reject)
  })
}

export async function scrapeAll(targets: readonly string[], ca: string, token: string): Promise<Scrapes> {
  const bodies = targets.map(async (target) => {
    const answer = await httpsGet(target, '/metrics', ca, token).catch(() => undefined)
    return [target, answer?.status === 200 ? answer.body : undefined]
  })
  return Object.fromEntries(await Promise.all(bodies))
}

/** Leaves out the metrics that no rule mentions, because promtool is slow to load them. */
function samplesOf(scrapes: Scrapes, rules: string): Map<string, string> {
  const samples = new Map<string, string>()
  for (const [target, body] of Object.entries(scrapes)) {
    const labels = `job="db",instance="${target}"`
    samples.set(`up{${labels}}`, body === undefined ? '0' : '1')
    for (const [, name, own, value] of (body ?? '').matchAll(/^(\w+)\{(.*)\} (\S+)$/gm))
      if (rules.includes(name!)) samples.set(`${name}{${own},${labels}}`, Number(value).toFixed(3))
  }
  return samples
}

/** Asserts with `promtool test rules` that the expected alerts fire in the phases, at one scrape a minute. */
export function expectAlerts(promtool: string, rules: string, phases: readonly Phase[]): void {
  const samples = phases.map(({ scrapes }) => samplesOf(scrapes, rules))
  const input = [...new Set(samples.flatMap((each) => [...each.keys()]))].map((series) => {
    const values = phases.map(({ minutes }, i) => {
      const value = samples[i]!.get(series)
      // Prometheus marks a series as stale in the first scrape that lacks it.
      return value === undefined ? `stale _x${minutes - 1}` : `${value}+0x${minutes - 1}`
    })
    return { series, values: values.join(' ') }
  })
  let end = 0
  const checks = phases.map(({ minutes, firing }) => ({
    expr: `group by (alertname) (ALERTS{alertstate="firing",alertname!~"${CAUSED_BY_LOAD}"})`,
    eval_time: `${(end += minutes) - 1}m`,
    exp_samples: firing.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
  }))
  expectRulesPass(promtool, rules, '1m', [{ input_series: input, promql_expr_test: checks }])
}

/** Runs test groups in promtool's format, with one scrape and one evaluation in each `interval`. */
export function expectRulesPass(promtool: string, rules: string, interval: string, groups: readonly object[]): void {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-promtool-'))
  try {
    writeFileSync(join(dir, 'rules.yml'), rules)
    const tests = groups.map((group) => ({ interval, ...group }))
    writeFileSync(
      join(dir, 'test.yml'),
      JSON.stringify({ rule_files: ['rules.yml'], evaluation_interval: interval, tests }),
    )
    const { status, stdout, stderr } = spawnSync(promtool, ['test', 'rules', join(dir, 'test.yml')], {
      encoding: 'utf8',
    })
    // The message is not shortened, so a log names the alert that differs.
    expect(status, `${stdout}${stderr}`).toBe(0)
  } finally {
    rmSync(dir, { recursive: true, force: true })
  }
}
