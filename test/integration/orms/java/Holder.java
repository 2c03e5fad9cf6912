package example;

import holdfast.HoldfastClient;
import holdfast.StaleTokenException;
import java.util.Scanner;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;

/** Runs the example in Spring Boot, with the protocol of example-holder.ts. */
@SpringBootApplication
public class Holder {
  @Bean
  HoldfastClient holdfast(@Value("${endpoint}") String endpoint) {
    return HoldfastClient.connect(endpoint);
  }

  public static void main(String[] args) {
    Payments payments = SpringApplication.run(Holder.class, args).getBean(Payments.class);
    System.out.println("holder ready");
    Scanner input = new Scanner(System.in);
    while (input.hasNextInt()) {
      int id = input.nextInt();
      String result = "ok";
      try {
        payments.debit(id);
      } catch (Exception error) {
        result = error instanceof StaleTokenException ? "stale" : "failed: " + error;
      }
      System.out.println("result " + id + " " + result);
    }
  }
}
