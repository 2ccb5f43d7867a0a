// `victoria_metrics`: the role `monitor` of the stack `quorum`.
//
// One pod for the chain. It rereads the list of nodes, so adding a node does not restart it.

const descriptor = {
  name: 'victoria_metrics',
  version: '1.0.0',
  summary: 'monitor: VictoriaMetrics, metrics of all nodes at port 8428',
  license: 'Apache-2.0',
  stack: 'quorum',
  role: 'monitor',
  series: ['v24.4.1'],
  on: { render: ['monitor'] },
  options: {
    type: 'object',
    properties: {
      retention: {
        type: 'string',
        pattern: '^[0-9]+[dwy]$',
        default: '30d',
        description: 'How long to keep metrics, in days, weeks or years',
      },
    },
  },
  container: 'victoria',
  images: [{ name: 'victoria', default: 'victoriametrics/victoria-metrics:v1.102.1' }],
  ports: [{ name: 'victoria', number: 8428, reach: 'clients', purpose: 'monitor' }],
  volumes: [{ name: 'metrics', size: '5Gi', kinds: ['monitor'] }],
  resources: { requests: { cpu: '50m', memory: '128Mi' } },
};

const config = `scrape_configs:
  - job_name: geth
    metrics_path: /debug/metrics/prometheus
    file_sd_configs:
      - files:
          - /etc/victoria/targets/targets.json
`;

const bytes = (text) => new TextEncoder().encode(text);

const file = (name, text) => {
  return { name, content: { tag: 'bytes', val: bytes(text) }, mode: 0o644, secret: false };
};

/** A session. The host may open any number of sessions, so a session must not hold state. */
class Session {
  constructor(topology) {
    this.topology = topology;
  }

  static open(topology) {
    return new Session(topology);
  }

  provision() {
    return { keep: [], facts: '{}', notes: [] };
  }

  configure() {
    return { files: [], facts: '{}', fingerprint: undefined, notes: [] };
  }

  /** The nodes that this pod reaches by their Services, as Prometheus' file_sd_configs has them. */
  targets(here) {
    const { subjects } = this.topology;
    const near = (it) => it.kind === 'node' && !it.foreign && it.cluster === here.cluster;
    return subjects.filter(near).flatMap((node) => {
      const port = node.endpoints.find((it) => it.port === 'metrics');
      if (port === undefined) {
        return [];
      }
      const host = node.namespace === here.namespace ? port.service : `${port.service}.${node.namespace}`;
      return [{ targets: [`${host}:${port.number}`], labels: { node: node.name } }];
    });
  }

  render(call) {
    const here = this.topology.subjects.find((it) => it.id === call.subject);
    const { retention } = JSON.parse(call.options);
    const [, image] = call.images.find(([name]) => name === 'victoria');
    const container = {
      name: 'victoria',
      image,
      args: [
        '-promscrape.config=/etc/victoria/scrape.yml',
        '-storageDataPath=/storage',
        `-retentionPeriod=${retention}`,
      ],
      ports: [{ name: 'victoria', containerPort: 8428 }],
      readinessProbe: { httpGet: { path: '/health', port: 'victoria' }, periodSeconds: 10 },
    };
    const { role, instance, subject } = call;
    const bind = (path, source, delivery, onChange) => {
      return { container: 'victoria', target: { tag: 'path', val: path }, source, delivery, onChange };
    };
    const own = (name) => ({ tag: 'file', val: { role, instance, subject, name } });
    return {
      files: [file('scrape.yml', config), file('targets.json', JSON.stringify(this.targets(here)))],
      bindings: [
        bind('/etc/victoria/scrape.yml', own('scrape.yml'), 'mounted', 'roll'),
        bind('/etc/victoria/targets/targets.json', own('targets.json'), 'live', 'wait'),
        bind('/storage', { tag: 'volume', val: ['metrics', 'storage'] }, 'mounted', 'roll'),
      ],
      fragments: [{ place: { tag: 'pod' }, body: JSON.stringify({ spec: { containers: [container] } }) }],
      claims: [],
      notes: [],
    };
  }
}

/** The interface `plugin` of the contract. */
export const plugin = {
  describe: () => JSON.stringify(descriptor),
  Session,
};
