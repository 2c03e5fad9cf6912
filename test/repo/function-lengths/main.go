// Prints FILE:LINE and the number of lines for each function in the given files.
package main

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"log"
)

func main() {
	flag.Parse()
	files := token.NewFileSet()
	for _, name := range flag.Args() {
		file, err := parser.ParseFile(files, name, nil, 0)
		if err != nil {
			log.Fatal(err)
		}
		ast.Inspect(file, func(node ast.Node) bool {
			switch node.(type) {
			case *ast.FuncDecl, *ast.FuncLit:
				first, last := files.Position(node.Pos()).Line, files.Position(node.End()).Line
				fmt.Printf("%s:%d %d\n", name, first, last-first+1)
			}
			return true
		})
	}
}
