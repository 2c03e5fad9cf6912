/** The Java guide's function for Kotlin excludes coroutines, and survives their cancellation. */
import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { buildAdapter } from '../../clients/adapters/build.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { codeBlocks, readPage } from '../../docs/markdown.js';
import { javaHome, maven } from '../../repo/java.js';
import { run, scratchDirectory } from '../package/project.js';

const dependency = (name: string, version: string): string => {
  const [group, artifact] = name.split(':');
  const coordinates = `<groupId>${group}</groupId><artifactId>${artifact}</artifactId>`;
  return `<dependency>${coordinates}<version>${version}</version></dependency>`;
};
const POM = `<project><modelVersion>4.0.0</modelVersion>
  <groupId>user</groupId><artifactId>app</artifactId><version>1</version><dependencies>
  ${dependency('org.jetbrains.kotlin:kotlin-compiler', '2.4.21')}
  ${dependency('org.jetbrains.kotlinx:kotlinx-coroutines-core-jvm', '1.11.0')}
  </dependencies></project>`;

const PROGRAM = `
import holdfast.*
import java.time.Duration
import kotlinx.coroutines.*
import kotlinx.coroutines.future.*

${codeBlocks(readPage('docs/guide/java.md')).find(({ language }) => language === 'kotlin')?.text}

fun main(args: Array<String>) = runBlocking {
  val client = HoldfastClient.connect(args[0])
  val options = LockOptions.defaults().withTtl(Duration.ofHours(1))
  var counter = 0
  val add: suspend (Lease) -> Unit = { val read = counter; delay(1); counter = read + 1 }
  List(20) { launch { client.locked("a", options, add) } }.joinAll()
  println("counter $counter")
  val began = CompletableDeferred<Unit>()
  val job = launch {
    client.locked("a", options) { lease ->
      try {
        began.complete(Unit)
        awaitCancellation()
      } finally {
        withContext(NonCancellable) { delay(100) }
        lease.verify()
        println("cleaned up under the lock")
      }
    }
  }
  began.await()
  job.cancelAndJoin()
  println(withTimeoutOrNull(300) { client.locked("a", options) { awaitCancellation() } })
  println(client.locked("a", options.withWait(Duration.ofMinutes(1))) { "free again" })
  client.close()
}`;

t.test('the function for Kotlin holds its lock for as long as its coroutine runs', async (t) => {
  const directory = scratchDirectory(t);
  await buildAdapter('java', directory);
  fs.writeFileSync(path.join(directory, 'pom.xml'), POM);
  fs.writeFileSync(path.join(directory, 'Main.kt'), PROGRAM);
  await maven(directory, [
    'org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies',
  ]);
  const jars = fs.readdirSync(path.join(directory, 'target/dependency'));
  const libraries = jars.map((jar) => `target/dependency/${jar}`);
  const classPath = ['-cp', [...libraries, 'src/holdfast/classes', 'out'].join(path.delimiter)];
  const java = [`${javaHome()}/bin/java`, ...classPath];
  const compiler = ['org.jetbrains.kotlin.cli.jvm.K2JVMCompiler', '-no-stdlib', '-no-reflect'];
  await run(directory, [...java, ...compiler, ...classPath, '-d', 'out', 'Main.kt']);
  const { endpointList } = await Cluster.start({ test: t, nodes: 1 });
  t.equal(
    await run(directory, [...java, 'MainKt', endpointList]),
    'counter 20\ncleaned up under the lock\nnull\nfree again\n',
  );
});
