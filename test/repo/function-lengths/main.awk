# Prints FILE:LINE and the number of lines for each shell function in the given files. A function
# ends with the first closing brace or parenthesis that stands alone at the indentation of its head.

FNR == 1 { depth = 0 }
/^ *(function +[^ (]+( *\(\))?|[A-Za-z0-9_:-]+ *\(\)) *[{(] *(#.*)?$/ {
  first[++depth] = FNR
  indent[depth] = match($0, /[^ ]/)
}
depth && /^ *[})] *(#.*)?$/ && match($0, /[^ ]/) == indent[depth] {
  print FILENAME ":" first[depth], FNR - first[depth] + 1
  depth--
}
