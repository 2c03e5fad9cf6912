/** Lists the public names of the package's entry points, as the TypeScript compiler sees them. */
import ts from 'typescript';
import { projectFile } from '../repo/paths.js';

const ENTRIES = {
  holdfast: 'src/client/index.ts',
  'holdfast/guards': 'src/guards/index.ts',
  'holdfast/testing': 'src/testing/index.ts',
};
const HIDDEN = ts.ModifierFlags.Private | ts.ModifierFlags.Protected;

function isOurs(symbol: ts.Symbol | undefined): boolean {
  const file = symbol?.declarations?.[0]?.getSourceFile().fileName ?? '';
  return file.startsWith(projectFile('src/'));
}

function isPublic(symbol: ts.Symbol): boolean {
  const [declaration] = symbol.declarations ?? [];
  if (declaration === undefined || !isOurs(symbol) || symbol.name.startsWith('#')) return false;
  if (symbol.getJsDocTags().some(({ name }) => name === 'internal')) return false;
  return (ts.getCombinedModifierFlags(declaration) & HIDDEN) === 0;
}

/** Walks through members, parameters and results, and stops at types that are exported. */
class TypeWalk {
  readonly names = new Set<string>();
  readonly exported = new Set<ts.Type>();
  private readonly open = new Set<ts.Type>();

  constructor(private readonly checker: ts.TypeChecker) {}

  expand(path: string, type: ts.Type): void {
    const { checker } = this;
    if (this.open.has(type)) return;
    this.open.add(type);
    if (type.isStringLiteral()) this.names.add(`${path} = '${type.value}'`);
    else if (type.isUnionOrIntersection()) for (const each of type.types) this.visit(path, each);
    else if (type.flags & ts.TypeFlags.Object) {
      const isReference = (type as ts.ObjectType).objectFlags & ts.ObjectFlags.Reference;
      const held = isReference ? checker.getTypeArguments(type as ts.TypeReference) : [];
      if (!isOurs(type.symbol)) for (const each of held) this.visit(path, each);
      this.expandObject(path, type);
    }
    this.open.delete(type);
  }

  private expandObject(path: string, type: ts.Type): void {
    const { checker } = this;
    for (const member of checker.getPropertiesOfType(type).filter(isPublic)) {
      const name = member.name.replace(/^__@(\w+)@\d+$/, '[$1]');
      this.names.add(`${path}.${name}`);
      this.visit(`${path}.${name}`, checker.getTypeOfSymbol(member));
    }
    const signatures = isOurs(type.symbol) ? type.getCallSignatures() : [];
    for (const signature of signatures) {
      if (signatures.length > 1) this.names.add(`${path} overload (${this.required(signature)})`);
      signature.parameters.forEach((parameter, at) => {
        this.visit(`${path}(${at})`, checker.getTypeOfSymbol(parameter));
      });
      this.visit(`${path}()`, signature.getReturnType());
    }
  }

  /** The required parameters of a signature: the name of each exported type, and `_` for others. */
  private required({ parameters }: ts.Signature): string {
    const isRequired = ({ valueDeclaration }: ts.Symbol): boolean =>
      !this.checker.isOptionalParameter(valueDeclaration as ts.ParameterDeclaration);
    return parameters
      .filter(isRequired)
      .map((parameter) => this.checker.getTypeOfSymbol(parameter))
      .map((type) => (this.exported.has(type) ? this.checker.typeToString(type) : '_'))
      .join(', ');
  }

  private visit(path: string, type: ts.Type): void {
    const given = this.checker.getNonNullableType(type);
    if (!this.exported.has(given)) this.expand(path, given);
  }
}

export function libraryNames(): string[] {
  const { config } = ts.readConfigFile(projectFile('tsconfig.json'), ts.sys.readFile);
  const { options } = ts.convertCompilerOptionsFromJson(config.compilerOptions, projectFile('.'));
  const program = ts.createProgram(Object.values(ENTRIES).map(projectFile), options);
  const checker = program.getTypeChecker();
  const walk = new TypeWalk(checker);
  const roots: [string, ts.Type][] = [];
  for (const [entry, file] of Object.entries(ENTRIES)) {
    const module = checker.getSymbolAtLocation(program.getSourceFile(projectFile(file))!)!;
    for (const exported of checker.getExportsOfModule(module)) {
      const isAlias = exported.flags & ts.SymbolFlags.Alias;
      const symbol = isAlias ? checker.getAliasedSymbol(exported) : exported;
      const path = `${entry} ${exported.name}`;
      walk.names.add(path);
      if (symbol.flags & ts.SymbolFlags.Value) roots.push([path, checker.getTypeOfSymbol(symbol)]);
      if (!(symbol.flags & ts.SymbolFlags.Type)) continue;
      const type = checker.getDeclaredTypeOfSymbol(symbol);
      walk.exported.add(type);
      roots.push([path, type]);
    }
  }
  for (const [path, type] of roots) walk.expand(path, type);
  return [...walk.names].map((name) => `export ${name}`);
}
