// The required effect of each example of --help. An exit code does not show that: `A || B` hides the failure of A.

export interface Effect {
  /** A command that brings about the state that the example presumes. */
  readonly given?: string
  /** A command that gives a running example something to report. */
  readonly meanwhile?: string
  /** The output of the example. An example that keeps running is stopped once it has printed this. */
  readonly prints?: RegExp
  /** A command that shows the state afterwards, and what it prints. */
  readonly leaves?: readonly [probe: string, state: RegExp]
}

const key = (name: string, state: RegExp): Effect => ({ leaves: [`coppice kv get ${name} -o json`, state] })
const noKey = (prefix: string): Effect => ({ leaves: [`coppice kv count ${prefix}`, /^0$/m] })
const file = (path: string, content: RegExp): Effect => ({ leaves: [`cat ${path}`, content] })
const members = (state: RegExp): Effect => ({
  leaves: [`coppice status -o json | grep -o '"members":\\[[^]]*' | head -n 1`, state],
})
const token = (name: string): Effect => ({ leaves: ['coppice token ls', new RegExp(`^${name} `, 'm')] })
const whole = (args: string): Effect => ({ leaves: [`coppice backup verify ${args}`, /^whole: /m] })

/** The first row whose text an example contains applies to it. */
const EFFECTS: readonly (readonly [example: string, effect: Effect])[] = [
  ['./backup.sh', { prints: /backup\.sh ran with token \d+/ }],
  ['./deploy', { prints: /deploying with token \d+\ndeploy ran/ }],
  ['./only-one-of-us.sh', { prints: /only-one-of-us\.sh ran with token \d+/ }],
  ['./scheduler', { prints: /scheduler ran with token \d+/ }],
  ['node app.mjs', { prints: /app\.mjs ran with cop_/ }],
  ['kv put greeting', key('greeting', /"hello"/)],
  ['unlock nightly', { leaves: ['coppice locks nightly', /^(?![^]*\n *[1-9])/] }],
  ['session revoke', noKey('bound/')],
  ['host remove r3 --dry-run', { prints: /r3/, leaves: ['coppice status -o json || true', /"id":"r3"/] }],
  ['host remove r3', { leaves: ['coppice status -o json || true', /^(?![^]*"id":"r3")[^]*"id":"r2"/] }],
  ['host demote r2 r3', members(/\["r1"$/m)],
  ['host promote r2 r3', members(/r2.*r3|r3.*r2/)],
  [
    'configsvc replace c1',
    { leaves: ['coppice status -o json --config 10.0.0.9:7101 || true', /^(?![^]*"id":"c1")[^]*"id":"c4"/] },
  ],
  [' --enforce', { prints: /now requires TLS and a token/ }],
  ['kv get greeting --at', { prints: /^earlier/ }],
  ['kv get greeting', { given: 'coppice kv put greeting hello', prints: /"value":"hello".*"ageMs"/ }],
  ['kv get logo.png', { given: 'rm logo.png', ...file('logo.png', /^image$/) }],
  ['kv get --prefix', { prints: /^users\/0017\tvalue of users\/0017$/m }],
  [
    'kv get notes',
    {
      given: 'echo text > first.txt; coppice kv merge notes --type text --mine first.txt',
      ...file('mine.txt', /^text\nedited\n$/),
    },
  ],
  ['kv merge notes', key('notes', /"text\\nedited\\n"/)],
  ['kv watch users/ --from', { prints: /value of users\/0018/ }],
  ['kv watch users/', { meanwhile: 'coppice kv put users/new watched', prints: /users\/new watched/ }],
  ['leader scheduler', { prints: /ada/ }],
  ['status -w', { prints: /primary/ }],
  ['--every 1h', { prints: /backups\/.*: /, ...whole('backups/') }],
  ['coppice bench', { prints: /keys, values of/ }],
  // These runs print nothing for minutes.
  ['sim --runs', {}],
  ['sim --mutants', {}],
  ['kv put token', key('token', /"4711".*"ttlMs":\d{6}/)],
  ['kv put backup', { leaves: ['coppice kv get backup | tar t', /order\.json/] }],
  ['kv put logo.png', { given: 'printf picture > logo.png', ...key('logo.png', /"picture"/) }],
  ['kv del greeting', noKey('greeting')],
  ['kv del --prefix', { given: 'coppice kv put orders/2024/1 x', ...noKey('orders/2024/') }],
  ['--after users/0017', { prints: /^users\/0018\n$/ }],
  ['--limit 1 --reverse', { prints: /^users\/0018\n/ }],
  ['kv ls users/', { prints: /^users\/0017\nusers\/0018\n$/ }],
  ['kv ls --folders', { prints: /^users\/$/m }],
  ['kv du', { prints: /^ +2 .* users\/$/m }],
  ['kv ls --start', { prints: /"keys":\[\{"key":"a"\}\]/ }],
  ['cond-put leader a b', { given: 'coppice kv put leader a', ...key('leader', /"value":"b"/) }],
  ['cond-put leader --absent', { given: 'coppice kv del leader', ...key('leader', /"value":"a"/) }],
  ['cond-put leader b', { given: 'coppice kv put leader b', ...noKey('leader') }],
  ['kv count users/', { prints: /^2\n$/ }],
  ['kv count', { prints: /^11\d\d\n$/ }],
  ['kv incr visits', key('visits', /"value":"1"/)],
  ['kv incr stock/42', key('stock/42', /"value":"-3"/)],
  ['kv incr logins/ada', key('logins/ada', /"value":"1".*"ttlMs"/)],
  ['kv history', { prints: /value of orders\/42/ }],
  ['kv diff', { prints: /orders\/\d+/ }],
  ['--to 10m --dry-run', { prints: /delete 1\b/, leaves: ['coppice kv get orders/mistake', /^x$/m] }],
  ['kv undo', { given: 'coppice kv put orders/late x', ...noKey('orders/late') }],
  [
    'kv purge-history',
    {
      given: 'coppice kv put gone x && coppice kv del gone',
      leaves: ['coppice kv history gone || echo none', /^none$/m],
    },
  ],
  [
    'kv import orders.jsonl',
    {
      given: `echo '{"key":"orders/new","value":"paid"}' > orders.jsonl`,
      leaves: ['coppice kv get orders/new', /^paid$/m],
    },
  ],
  [
    'kv export monday.jsonl',
    { given: 'coppice backup monday.backup', leaves: ['cat monday.jsonl', /"key":"orders\/42"/] },
  ],
  ['kv import', { leaves: ['coppice kv count photos/', /^1100$/m] }],
  ['kv export', { leaves: ['diff -r photos restored && echo same', /^same$/m] }],
  ['backup monday.backup', whole('monday.backup')],
  ['backup verify', { prints: /^whole: /m }],
  ['backup secret.backup', whole('secret.backup --identity backup.key')],
  ['txn order.json', key('order/1', /"new"/)],
  ['"payment-7"', key('code/7', /"4711".*"ttlMs"/)],
  ['{"get":"a"}', { prints: /value of a/ }],
  ['alerts --dashboard', file('grafana-dashboard.json', /"panels"/)],
  ['alerts >', file('/etc/prometheus/coppice.rules.yml', /alert: /)],
  ['token create orders', token('orders')],
  ['token create shop', token('shop')],
  ['token create prometheus', file('coppice.token', /^cop_/)],
  ['queue ls', { prints: /^mail /m }],
  ['queue show mail', { prints: /\d ready, \d delayed/ }],
  ['queue retry mail', { leaves: ['coppice queue show mail bounced', /state +ready/] }],
  ['queue cancel mail', { leaves: ['coppice queue show mail', / 0 delayed/] }],
  ['queue jobs mail', { prints: /^bounced /m }],
  ['queue clear mail', { prints: /^deleted 0 jobs/ }],
  ['queue limit mail', { leaves: ['coppice queue ls', /10 running, 50 per 1s/] }],
  ['queue pause mail', { leaves: ['coppice queue ls', /paused/] }],
  ['queue resume mail', { given: 'coppice queue pause mail', leaves: ['coppice queue ls', /^(?![^]*paused)/] }],
  ['quota set logs/', { leaves: ['coppice quota ls', /^logs\/ .* 1(\.0)? GiB/m] }],
  ['quota rm logs/', { given: 'coppice quota set logs/ 1MiB', leaves: ['coppice quota ls', /^(?![^]*logs)/] }],
  ['certs ca', file('coppice-ca.pem', /BEGIN CERTIFICATE/)],
  ['certs names', { leaves: ['coppice certs names', /coppice\.example\.com/] }],
  ['certs client-ca', { prints: /has no CAs for users/ }],
  ['handover r2', members(/\["r2"/)],
  ['replica add r4 --dry-run', members(/^(?!.*r4).*r3/)],
  ['--to r4,r2,r3 --dry-run', members(/\["r1"/)],
  ['reconfigure --to r4', members(/\["r4","r2","r3"/)],
  ['replica remove r3', members(/^(?!.*r3).*r2/)],
  ['replica replace r3 r4', members(/^(?!.*r3).*r4/)],
  ['lease-reads off', { leaves: ['coppice status', /lease reads are off/] }],
  ['timeouts --fail', { leaves: ['coppice timeouts', / 3000ms .* 20000ms /] }],
  ['timeouts --min', { leaves: ['coppice timeouts', / 1000ms .* off$/m] }],
  ['group create orders', { leaves: ['coppice group ls', /^orders /m] }],
  ['group create seats', { leaves: ['coppice group ls', /^seats /m] }],
  ['--group orders kv put', key('1 --group orders', /"paid"/)],
  ['group rm orders', { leaves: ['coppice group ls', /^(?![^]*orders)[^]*main/] }],
  ['completion bash', { leaves: ['eval "$(coppice completion bash)"; complete -p coppice', /_coppice/] }],
  ['completion fish', file('~/.config/fish/completions/coppice.fish', /^complete -c coppice/m)],
  // These filters select events that the test's clusters need not have had.
  ["| jq -r 'select(", {}],
  ["| jq 'select(", {}],
  ["| jq -r '.findings", {}],
]

/** An example without a row must at least report what it has found or done. */
export function effectOf(line: string): Effect {
  return EFFECTS.find(([text]) => line.includes(text))?.[1] ?? { prints: /\S/ }
}
