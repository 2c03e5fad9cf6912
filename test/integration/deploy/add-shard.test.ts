/** Follows docs/operations/sharding.md on the cluster of deploying.md. */
import t from 'tap';
import { blocksOf, Site } from './site.js';
import { deploy, follow, NODES } from './systemd.js';

const site = await Site.open(t, NODES);
await deploy(site);
await follow(site, 'deploying.md', '5. ');

t.test('sharding.md adds a second shard, which the nodes of the first reach', async (t) => {
  const [install = '', add = ''] = blocksOf('sharding.md', 'Add a shard');
  await site.shell(install);
  t.match(await site.shell(add), /http holdfast-1:7511,holdfast-2:7511,holdfast-3:7511/);
  t.match(await site.shell(blocksOf('sharding.md', 'Move names')[2]!), /remaining: 0/);
  t.match(await site.shell('holdfast lock eu/a -- printenv HOLDFAST_LEASE_ID'), /^\w{32}01$/m);
  const curl = 'curl -sf --cacert certs/ca.crt --oauth2-bearer "$(cat root.token)"';
  const acquire = `${curl} https://holdfast-2:7501/v1/locks/eu%2Fb/acquire --json '{}'`;
  t.match(JSON.parse(await site.shell(acquire)).lease_id, /^\w{32}01$/);
});
