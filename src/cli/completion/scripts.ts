/** The completion scripts. Each passes the typed words to `holdfast`, and offers what it prints. */
import { COMPLETE_WORD } from './candidates.js';

const BASH = `\
# Completion of holdfast for bash. Load it with: source <(holdfast completion bash)
_holdfast() {
  local line=\${COMP_LINE:0:COMP_POINT} words=() word rest kind i
  # Bash splits words at = and :, so parts without a space between them are joined again.
  for ((i = 0; i <= COMP_CWORD; i++)); do
    rest=\${line#"\${line%%[![:space:]]*}"}
    word=\${COMP_WORDS[i]}
    if ((i == COMP_CWORD)); then word=$rest; fi
    if ((i > 0)) && [[ $rest == "$line" ]]; then
      words[\${#words[@]} - 1]+=$word
    else
      words+=("$word")
    fi
    line=\${rest:\${#word}}
  done
  COMPREPLY=()
  {
    read -r kind
    while IFS=$'\\t' read -r word rest; do COMPREPLY+=("$word"); done
  } < <(holdfast ${COMPLETE_WORD} -- "\${words[@]:1}" 2>/dev/null)
  case $kind in
    files) compopt -o default ;;
    directories) compopt -o dirnames ;;
    *) if [[ \${COMPREPLY[0]-} == *= ]]; then compopt -o nospace; fi ;;
  esac
}
complete -F _holdfast holdfast
`;

const ZSH = `\
#compdef holdfast
# Completion of holdfast for zsh. After compinit, run: source <(holdfast completion zsh)
_holdfast() {
  local -a typed lines found suffix
  typed=("\${(@Q)words[2,CURRENT-1]}" "$PREFIX")
  lines=("\${(@f)$(holdfast ${COMPLETE_WORD} -- "\${typed[@]}" 2>/dev/null)}")
  compset -P 1 '--*='
  case $lines[1] in
    files) _files ;;
    directories) _files -/ ;;
    *)
      found=("\${(@)\${(@)lines[2,-1]%$'\\t'}/$'\\t'/:}")
      [[ $found[1] == *= ]] && suffix=(-S '')
      _describe holdfast found "\${suffix[@]}"
      ;;
  esac
}
if [[ $funcstack[1] == _holdfast ]]; then _holdfast "$@"; else compdef _holdfast holdfast; fi
`;

const FISH = `\
# Completion of holdfast for fish. Load it with: holdfast completion fish | source
function __holdfast_complete
  set -l words (commandline -opc)
  set -l word (commandline -ct)
  set -l lines (holdfast ${COMPLETE_WORD} -- $words[2..] "$word" 2>/dev/null)
  set -l flag (string match -r -- '^--[^=]+=' "$word")
  set -l value (string replace -r -- '^--[^=]+=' '' "$word")
  set -l found $lines[2..]
  switch "$lines[1]"
    case files
      set found (__fish_complete_path "$value")
    case directories
      set found (__fish_complete_directories "$value")
  end
  string join \\n -- "$flag"$found
end
complete -c holdfast -e
complete -c holdfast -f -a '(__holdfast_complete)'
`;

export const SCRIPTS: ReadonlyMap<string, string> = new Map([
  ['bash', BASH],
  ['zsh', ZSH],
  ['fish', FISH],
]);
