package example;

import holdfast.HoldfastClient;
import holdfast.StaleTokenException;
import java.sql.SQLException;
import java.util.List;
import java.util.Scanner;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

/** Runs the example in Spring Boot, with the protocol of example-holder.ts. */
@SpringBootApplication
public class Holder {
  @Bean
  HoldfastClient holdfast(@Value("${endpoint}") String endpoint) {
    return HoldfastClient.connect(endpoint);
  }

  private static void debitAfterCommit(Payments payments, int id) {
    TransactionSynchronizationManager.registerSynchronization(
        new TransactionSynchronization() {
          @Override
          public void afterCommit() {
            try {
              payments.debit(id);
            } catch (InterruptedException | SQLException error) {
              throw new IllegalStateException(error);
            }
          }
        });
  }

  public static void main(String[] args) {
    var context = SpringApplication.run(Holder.class, args);
    Payments payments = context.getBean(Payments.class);
    System.out.println("holder ready");
    Scanner input = new Scanner(System.in);
    while (input.hasNextInt()) {
      int id = input.nextInt();
      String result = "ok";
      try {
        if (List.of(args).contains("--after-commit")) {
          context
              .getBean(TransactionTemplate.class)
              .executeWithoutResult(status -> debitAfterCommit(payments, id));
        } else {
          payments.debit(id);
        }
      } catch (Exception error) {
        result = error instanceof StaleTokenException ? "stale" : "failed: " + error;
      }
      System.out.println("result " + id + " " + result);
    }
  }
}
