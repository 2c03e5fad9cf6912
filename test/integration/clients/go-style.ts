/** The rules for Go that gofmt does not enforce. They assume the layout that gofmt gives. */
import { lineLengthMax } from '../../repo/tidy.js';

const TAB = '    ';
const TEXTS_AND_COMMENTS = /"(\\.|[^"\\])*"|'(\\.|[^'\\])*'|`[^`]*`|\/\/.*/g;
const HEADER_WITH_STATEMENT = /^\t*(?:\} else )?(?:if|switch) (.*;.*)/;
const DECLARATION = /^[\w, ]+ := /;
const ERROR_CHECK = /^([\w.]+, )*err = .*; err [!=]= nil \{/;

function hidesStatement(line: string): boolean {
  const header = HEADER_WITH_STATEMENT.exec(line.replace(TEXTS_AND_COMMENTS, ''))?.[1];
  return header !== undefined && !DECLARATION.test(header) && !ERROR_CHECK.test(header);
}

/** Returns a line for each problem of one file. A tab counts as four columns. */
export function goStyleProblems(file: string, text: string): string[] {
  return text.split('\n').flatMap((line, index) => {
    const columns = [...line.replaceAll('\t', TAB)].length;
    const problems = [
      columns > lineLengthMax && `has ${columns} columns, at most ${lineLengthMax}`,
      hidesStatement(line) && 'hides an assignment or a call in a condition; give it its own line',
    ];
    return problems.flatMap((problem) => (problem ? `${file}:${index + 1} ${problem}` : []));
  });
}
