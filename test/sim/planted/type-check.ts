/**
 * Type-checks the patched product, since a bug that does not compile proves nothing. Unchanged
 * files are parsed once.
 */
import ts from 'typescript';
import { projectFile } from '../../repo/paths.js';
import { changedSources, type Patch } from './image.js';

export class TypeCheck {
  private readonly parsed = new Map<string, ts.SourceFile | undefined>();
  private readonly options: ts.CompilerOptions;
  /** Ambient declarations. The patched files and their imports are all else that is loaded. */
  private readonly declarations: readonly string[];
  private before: ts.Program | undefined;

  constructor() {
    const host = { ...ts.sys, onUnRecoverableConfigFileDiagnostic: () => undefined };
    const project = ts.getParsedCommandLineOfConfigFile(projectFile('tsconfig.json'), {}, host);
    if (project === undefined) throw new Error('tsconfig.json cannot be read');
    // A patch may well leave something unused.
    const loose = { noUnusedLocals: false, noUnusedParameters: false };
    this.options = { ...project.options, ...loose, noEmit: true, incremental: false };
    const source = projectFile('src/');
    this.declarations = project.fileNames.filter(
      (file) => file.startsWith(source) && file.endsWith('.d.ts'),
    );
  }

  /** What the compiler has against the patched files, a line each. */
  faultsOf(patches: readonly Patch[]): string[] {
    const changed = textsOf(patches, '.ts');
    const program = this.programWith(changed);
    return [...changed.keys()].flatMap((file) => faultsIn(program, file));
  }

  /**
   * Like faultsOf for each bug, but in one program, where each patched file is a copy beside its
   * original. A patch that does not fit its source is a fault too.
   */
  faultsOfEach(bugs: readonly (readonly Patch[])[]): string[][] {
    const copies = bugs.map((patches, at) => {
      try {
        return textsOf(patches, `.bug-${at}.ts`);
      } catch (error) {
        return (error as Error).message;
      }
    });
    const texts = copies.flatMap((copy) => (typeof copy === 'string' ? [] : [...copy]));
    const program = this.programWith(new Map(texts));
    return copies.map((copy, at) => {
      if (typeof copy === 'string') return [copy];
      if ([...copy.keys()].every((file) => faultsIn(program, file).length === 0)) return [];
      // A copied class with private members is another type, so a complaint may be a false one.
      return this.faultsOf(bugs[at] ?? []);
    });
  }

  private programWith(changed: ReadonlyMap<string, string>): ts.Program {
    const host = ts.createCompilerHost(this.options);
    const read = host.getSourceFile.bind(host);
    host.getSourceFile = (file, version, ...rest) => {
      const text = changed.get(file);
      if (text !== undefined) return ts.createSourceFile(file, text, version, true);
      if (!this.parsed.has(file)) this.parsed.set(file, read(file, version, ...rest));
      return this.parsed.get(file);
    };
    const roots = [...this.declarations, ...changed.keys()];
    this.before = ts.createProgram(roots, this.options, host, this.before);
    return this.before;
  }
}

/** The patched sources by absolute path, with `suffix` in place of `.ts`. */
function textsOf(patches: readonly Patch[], suffix: string): Map<string, string> {
  const texts = new Map<string, string>();
  for (const [file, text] of changedSources(patches)) {
    texts.set(projectFile(`src/${file.replace(/\.ts$/, suffix)}`), text);
  }
  return texts;
}

function faultsIn(program: ts.Program, file: string): string[] {
  const source = program.getSourceFile(file);
  const found = [
    ...program.getSyntacticDiagnostics(source),
    ...program.getSemanticDiagnostics(source),
  ];
  return found.map(({ messageText }) => ts.flattenDiagnosticMessageText(messageText, ' '));
}
