import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.source.tree.LambdaExpressionTree;
import com.sun.source.tree.MethodTree;
import com.sun.source.tree.Tree;
import com.sun.source.util.JavacTask;
import com.sun.source.util.TreeScanner;
import com.sun.source.util.Trees;
import java.io.IOException;
import javax.tools.ToolProvider;

/** Prints FILE:LINE and the number of lines for each method and lambda in the given files. */
class Main {
  public static void main(String[] names) throws IOException {
    var compiler = ToolProvider.getSystemJavaCompiler();
    var files = compiler.getStandardFileManager(null, null, UTF_8).getJavaFileObjects(names);
    var task = (JavacTask) compiler.getTask(null, null, null, null, null, files);
    var positions = Trees.instance(task).getSourcePositions();
    for (var unit : task.parse()) {
      new TreeScanner<Void, Void>() {
        @Override
        public Void scan(Tree tree, Void unused) {
          if (tree instanceof MethodTree || tree instanceof LambdaExpressionTree) {
            long first = unit.getLineMap().getLineNumber(positions.getStartPosition(unit, tree));
            long last = unit.getLineMap().getLineNumber(positions.getEndPosition(unit, tree));
            String name = unit.getSourceFile().getName();
            System.out.println(name + ":" + first + " " + (last - first + 1));
          }
          return super.scan(tree, unused);
        }
      }.scan(unit, null);
    }
  }
}
