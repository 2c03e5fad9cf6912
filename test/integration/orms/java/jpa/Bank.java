package example;

import holdfast.HoldfastClient;
import holdfast.Lease;
import jakarta.persistence.Entity;
import jakarta.persistence.EntityManager;
import jakarta.persistence.Id;
import jakarta.persistence.PersistenceContext;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.CountDownLatch;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.DependsOn;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Transactional;

/** Debits once in Spring Boot with JPA, with the protocol of example-holder.ts. */
@SpringBootApplication
public class Bank {
  private static final CountDownLatch hasAnswered = new CountDownLatch(1);

  /** Spring closes this after the client and before the database, so the request outlives one. */
  @Bean
  @DependsOn("entityManagerFactory")
  DisposableBean slowShutdown() {
    return () -> {
      System.out.println("the client is closed.");
      hasAnswered.await();
    };
  }

  @Bean
  @DependsOn("slowShutdown")
  HoldfastClient holdfast(@Value("${endpoint}") String endpoint) {
    return HoldfastClient.connect(endpoint);
  }

  public static void main(String[] args) {
    var context = SpringApplication.run(Bank.class, args);
    Payments payments = context.getBean(Payments.class);
    Teller teller = context.getBean(Teller.class);
    System.out.println("holder ready");
    int id = new Scanner(System.in).nextInt();
    String result = "ok";
    try {
      if (List.of(args).contains("--plain")) {
        teller.debit(id);
      } else if (List.of(args).contains("--inside")) {
        teller.debitInTransaction(id);
      } else {
        payments.debit(id);
      }
    } catch (Exception error) {
      result = "failed: " + error;
    }
    System.out.println("result " + id + " " + result);
    hasAnswered.countDown();
  }
}

@Entity(name = "accounts")
class Account {
  @Id int id;
  int balance;
}

/** It uses no guard. */
@Service
class Ledger {
  @PersistenceContext EntityManager entities;

  @Transactional
  public void debit(int id) {
    entities.find(Account.class, id).balance -= 10;
  }
}

@Service
class Teller {
  @Autowired HoldfastClient client;
  @Autowired Ledger ledger;

  public void debit(int id) throws InterruptedException {
    try (Lease lease = client.acquire("accounts/" + id)) {
      ledger.debit(id);
    }
  }

  @Transactional
  public void debitInTransaction(int id) throws InterruptedException {
    debit(id);
  }
}
